// Starts the command or a worker from their common bundle, with V8's compiled code cached (README.md#startup).
// The build puts this file at both their paths.

// An `import` would load all that these modules export lazily, such as the streams of node:fs.
const { mkdirSync, readFileSync, statSync } = process.getBuiltinModule('node:fs');
const { createRequire, enableCompileCache, flushCompileCache } = process.getBuiltinModule('node:module');

/**
 * Returns the directory of this user's cache. Whoever can write there can run code as this user. So it is not Node.js's
 * default in /tmp, and root's does not follow HOME, which sudo may leave at another user's. A service with capabilities
 * has none, since its home may lie in a /home that nodes write to.
 */
function cacheDirectory(): string | undefined {
  const uid = process.geteuid?.();
  if (uid === 0) return '/var/cache/farm';
  const home = process.env['HOME'];
  if (home?.startsWith('/') !== true || statSync(home).uid !== uid) return undefined;
  return /^CapEff:\s*0+$/m.test(readFileSync('/proc/self/status', 'utf8')) ? `${home}/.cache/farm` : undefined;
}

function enableCache(): void {
  try {
    const directory = cacheDirectory();
    if (directory === undefined) return;
    // Node.js would leave the mode to the umask.
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    enableCompileCache(directory);
  } catch {
    // With a read-only or full disk, or without a home, farm only starts more slowly.
  }
}

enableCache();
const programs: typeof import('./programs.ts') = createRequire(import.meta.url)('../farm/programs.cjs');
// Node.js would save the cache at the exit, and a server would hold it in memory until then.
flushCompileCache();
await (import.meta.url.endsWith('/worker.js') ? programs.worker() : programs.command());
