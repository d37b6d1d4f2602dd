// Checks the order of the folders of src/, as a plugin of Biome: a file imports only from its own folder and from folders below it in this list.
// @ts-expect-error Biome itself provides this module, when it loads a plugin.
import { ast, defineRule, registerDiagnostic } from '@biomejs/runtime/plugin';

/** The folders, from the lowest to the highest. Folders on one line may not import from each other. A file in this list counts as a folder of its own. */
const floors = [
  ['helpers'],
  ['base'],
  ['base/network', 'overlay/tags', 'cluster/map', 'lab'],
  ['tree', 'rpc', 'dhcp', 'ndp', 'ntp', 'tftp', 'cluster'],
  ['tree/private', 'overlay', 'rpc/portmap', 'dhcp/leases', 'cluster/balancing'],
  ['tree/disk', 'nfs', 'boot', 'image/formats'],
  ['nfs/operations', 'image'],
  ['nfs/v2', 'nfs/v3', 'image/root'],
  ['nfs/mount.ts', 'image/boot', 'image/oci'],
  ['nfs/server.ts', 'image/making'],
  ['nlm', 'power/setting.ts'],
  ['agent/messages'],
  ['agent/link'],
  ['agent/mfs'],
  ['agent/hpc', 'agent/settings'],
  ['agent/machine', 'agent/membership'],
  ['agent/job'],
  ['agent/locks', 'agent/streams'],
  ['agent/criu'],
  ['agent/home', 'agent/moves'],
  ['agent/adoption', 'agent/balancing', 'agent/checkpoints'],
  ['agent', 'farm/config'],
  ['power', 'farm/edit'],
  ['farm/published', 'farm/import'],
  ['farm/machines'],
  ['farm/images'],
  ['farm/roots', 'farm/explain'],
  ['farm/people'],
  ['farm'],
  ['backup', 'batch', 'page'],
  ['page/api', 'page/browser'],
  ['page/page.ts'],
  ['cli'],
  ['cli/batch'],
  ['cli/nodes', 'cli/people', 'cli/images', 'cli/files', 'cli/server', 'cli/lab', 'cli/help'],
  ['cli/commands.ts'],
  ['cli/main.ts'],
];

const floorOf = new Map(floors.flatMap((rooms, floor) => rooms.map((room) => /** @type {const} */ ([room, floor]))));

export const rooms = defineRule({
  query: ast('JS_MODULE_SOURCE'),
  run(node, { filePath }) {
    const [, file] = /(?:^|.*\/)src\/(.+)$/.exec(filePath) ?? [];
    const specifier = node.text.replace(/^\s*['"]|['"]\s*$/g, '');
    if (file === undefined || !specifier.startsWith('.')) return;
    // The project's package.json lies outside src/, and imports nothing.
    if (specifier.endsWith('/package.json')) return;
    const here = roomOf(file);
    const there = roomOf(resolved(file, specifier));
    if (here === there || Number(floorOf.get(there)) < Number(floorOf.get(here))) return;
    const message = `src/${there} does not lie below src/${here}: scripts/rooms.mjs has the order. Turn the import round, or ask through a function that is handed in.`;
    registerDiagnostic(node, 'error', message);
  },
});

/** Returns the longest entry of the table that `path` lies in. Every folder directly below src/ has an entry. */
function roomOf(path) {
  let room = path;
  while (!floorOf.has(room)) {
    if (!room.includes('/')) throw new Error(`scripts/rooms.mjs does not say where src/${room} belongs`);
    room = room.slice(0, room.lastIndexOf('/'));
  }
  return room;
}

/** Resolves the `specifier` of an import in `file` to a path below src/. */
function resolved(file, specifier) {
  const parts = file.split('/').slice(0, -1);
  for (const part of specifier.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '.') parts.push(part);
  }
  return parts.join('/');
}
