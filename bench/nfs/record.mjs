// Converts a capture of one client's NFSv3 TCP traffic, with any server, to a recording. Modifying operations are
// omitted: a diskless boot has few, and they cannot be replayed. The rare READDIR becomes a READDIRPLUS.
//
// While the client boots: tcpdump -i eth1 -s 0 -B 65536 -w boot.pcap 'tcp port 2049'
// Then: node bench/nfs/record.mjs boot.pcap > boot.txt
import { readOptions } from '../../scripts/options.mjs';
import { afterAttributes, procedures } from './calls.mjs';
import { opaqueAt, readCalls } from './capture.mjs';
import { formatRecording } from './recording.mjs';

const { positionals } = readOptions(import.meta.url, {}, { min: 1 });

const names = new Map(Object.entries(procedures).map(([name, number]) => [number, name]));
const readdirplus = procedures.readdirplus;

const calls = readCalls(positionals[0]);

/** Paths by handle. The first handle in a call is that of the mounted directory. */
const paths = new Map();
const below = (directory, name) => `${directory === '/' ? '' : directory}/${name}`;
function learn(handle, path) {
  if (!paths.has(handle.toString('hex'))) paths.set(handle.toString('hex'), path);
}

const operations = [];
let unknown = 0;
for (const { procedure, args, reply } of calls) {
  const operation = names.get(procedure);
  if (operation === undefined || operation === 'null') continue;
  const { value: handle, next } = opaqueAt(args, 0);
  if (paths.size === 0) learn(handle, '/');
  const path = paths.get(handle.toString('hex'));
  if (path === undefined) {
    unknown += 1;
    continue;
  }
  const ok = reply?.readUInt32BE(0) === 0;
  if (operation === 'lookup') {
    const name = opaqueAt(args, next).value.toString('latin1');
    operations.push({ operation, path, name });
    if (ok) learn(opaqueAt(reply, 4).value, below(path, name));
  } else if (operation === 'read') {
    operations.push({
      operation,
      path,
      offset: args.readUInt32BE(next) * 2 ** 32 + args.readUInt32BE(next + 4),
      bytes: args.readUInt32BE(next + 8),
    });
  } else operations.push({ operation: operation === 'readdir' ? 'readdirplus' : operation, path });
  if (procedure === readdirplus && ok) {
    for (let at = afterAttributes(reply, 4) + 8; reply.readUInt32BE(at) === 1;) {
      const name = opaqueAt(reply, at + 12);
      at = afterAttributes(reply, name.next + 8);
      if (reply.readUInt32BE(at) === 0) at += 4;
      else {
        const object = opaqueAt(reply, at + 4);
        learn(object.value, below(path, name.value.toString('latin1')));
        at = object.next;
      }
    }
  }
}
if (unknown > 0)
  console.error(`${unknown} of ${calls.length} calls are of objects whose name was not seen, and left out`);
process.stdout.write(formatRecording(operations), 'latin1');
