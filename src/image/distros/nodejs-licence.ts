// Finds the licence of the Node.js that runs farm, which goes with each copy of it.
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Returns Node.js's file LICENSE. If the installation has left that out, the text says where it is published. */
export function nodeLicence(prefix = dirname(dirname(process.execPath))): { text: string; isComplete: boolean } {
  const path = join(prefix, 'LICENSE');
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  // In /usr/local, the file may belong to any program.
  if (text.startsWith('Node.js is licensed')) return { text, isComplete: true };
  const source = process.release.sourceUrl ?? 'https://nodejs.org/';
  return {
    text: `Node.js ${process.versions.node} is under the MIT licence, copyright Node.js contributors.
The file LICENSE of its source has those terms, and the licences of the libraries in it:
${source}
`,
    isComplete: false,
  };
}
