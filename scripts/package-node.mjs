// Provides the Node.js of the Debian package for amd64: the one that builds the package.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeObstacle, runningBuild } from '../src/image/distros/nodejs.ts';
import { nodeLicence } from '../src/image/distros/nodejs-licence.ts';
import { indented } from './licences.mjs';

/** scripts/debian/node looks for it here. */
export const nodeDirectory = '/usr/libexec/farm/nodejs';

/** The Debian packages of the libraries that the build from nodejs.org needs. */
export const nodeDependencies = ['libc6 (>= 2.28)', 'libatomic1', 'libgcc-s1', 'libstdc++6'];

/** Exits with status 2 unless the running Node.js works on any Debian server, and on the nodes. */
export function requirePortableNode() {
  const obstacle = nodeObstacle(runningBuild(readFileSync(process.execPath)));
  if (obstacle === undefined) return;
  console.error(`The package for amd64 cannot contain ${process.execPath}, because ${obstacle}.`);
  console.error('Use the Node.js of nodejs.org for x64, or run: npm run package:deb -- --without-node');
  process.exit(2);
}

/** Copies it to `nodeDirectory` below `root`, and returns its part of the copyright file. @param {string} root */
export function addNode(root) {
  const prefix = join(root, nodeDirectory);
  mkdirSync(join(prefix, 'bin'), { recursive: true });
  execFileSync('strip', ['--remove-section=.comment', '-o', join(prefix, 'bin/node'), process.execPath]);
  const { text, isComplete } = nodeLicence();
  // farm passes this file on to each image.
  if (isComplete) writeFileSync(join(prefix, 'LICENSE'), text);
  else
    console.warn('farm: this Node.js was installed without its file LICENSE, so the package only says where that is');
  return `${nodeDirectory} contains Node.js ${process.versions.node}:\n\n${indented(text)}\n`;
}
