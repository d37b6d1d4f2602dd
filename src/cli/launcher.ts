// Starts the command or a worker from their common bundle, with V8's compiled code cached (README.md#startup).
// The build puts this file at both their paths.

// An `import` would load all that these modules export lazily, such as the streams of node:fs.
const { mkdirSync } = process.getBuiltinModule('node:fs');
const { createRequire, enableCompileCache, flushCompileCache } = process.getBuiltinModule('node:module');

/**
 * Returns the directory of this user's cache. Whoever can write there can run code as this user. So it is not Node.js's
 * default in /tmp, and root's does not follow HOME, which sudo may leave at another user's.
 */
function cacheDirectory(): string | undefined {
  if (process.geteuid?.() === 0) return '/var/cache/farm';
  const home = process.env['HOME'];
  return home?.startsWith('/') === true ? `${home}/.cache/farm` : undefined;
}

function enableCache(directory: string): void {
  try {
    // Node.js would leave the mode to the umask.
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  } catch {
    return; // a read-only or full disk, or no home: farm only starts more slowly
  }
  enableCompileCache(directory);
}

const directory = cacheDirectory();
if (directory !== undefined) enableCache(directory);
const programs: typeof import('./programs.ts') = createRequire(import.meta.url)('../farm/programs.cjs');
// Node.js would save the cache at the exit, and a server would hold it in memory until then.
flushCompileCache();
await (import.meta.url.endsWith('/worker.js') ? programs.worker() : programs.command());
