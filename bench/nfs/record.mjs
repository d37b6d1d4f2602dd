// Converts a capture of one client's NFSv3 TCP traffic, with any server, to a recording. Modifying operations are
// omitted: a diskless boot has few, and they cannot be replayed. The rare READDIR becomes a READDIRPLUS.
//
// While the client boots: tcpdump -i eth1 -s 0 -B 65536 -w boot.pcap 'tcp port 2049'
// Then: node bench/nfs/record.mjs boot.pcap > boot.txt
import { readOptions } from '../../scripts/options.mjs';
import { readCalls } from './capture.mjs';
import { decodeOperations } from './decode.mjs';
import { formatRecording } from './recording.mjs';

const { positionals } = readOptions(import.meta.url, {}, { min: 1 });

const calls = readCalls(positionals[0]);
const { operations, unknown } = decodeOperations(calls);
if (unknown > 0)
  console.error(`${unknown} of ${calls.length} calls are of objects whose name was not seen, and left out`);
process.stdout.write(formatRecording(operations), 'latin1');
