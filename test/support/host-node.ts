// Gives a Debian root the Node.js that runs the tests, where the tarball of nodejs.org would put it. Debian's is too old
// for the server.
import { realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { quoted } from '../../src/base/shell.ts';

const prefix = quoted(dirname(dirname(realpathSync(process.execPath))));

/** Options of mmdebstrap, which install Node.js and npm in /usr/local. */
export const withHostNode: readonly string[] = [
  '--include=libatomic1',
  `--customize-hook=cd ${prefix} && cp -a --parents bin/node bin/npm bin/npx lib/node_modules/npm "$1/usr/local"`,
  '--customize-hook=chroot "$1" /usr/local/bin/node --version',
];
