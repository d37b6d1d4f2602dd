// npm run bench:lesson: a room of simulated PCs replays what a real PC reads from power-on, through a login, until
// Firefox and Writer have their windows. Every port has 1 Gbit/s. Needs root.
//
// The sides:
// - peer: dnsmasq, nginx, and a squashfs on nfs-ganesha, which each PC reads as LTSP's loop device does
// - nfs: farm with `root: nfs`, and the boot pack if the server advises it
// - stream: farm with `root: stream`; each PC runs the real farm-pack, and compares every byte that it reads
//
// A PC needs no time to compute. With Firefox it makes the calls of bench/home/firefox-classroom.txt to its home. When
// all PCs have read Firefox, everybody opens Writer. Logs stay in .farm/bench/lesson/. The exit status is 1 if a PC fails.
//
// --apart: the seconds from one PC's power-on to the next one's
// --scale: divides port speeds, file sizes, reads and calls. This keeps times the same only while the ports are the
//   limit. It divides neither the size of pieces nor the product's timeouts, so use the smallest that leaves this
//   machine's CPUs some idle time. farm-pack keeps what it reads, so each PC needs 400 MB of memory, divided by this.
// --timeout: the seconds after which a round fails
// --alone: instead of replaying, times a PC with the classroom image in QEMU for each side, all at once
// --record: instead of replaying, boots the classroom image in QEMU and writes the sides' files in bench/lesson/recording/
// --smoke: a few PCs, and a small part of the lesson
import { between, flag, listOf, oneOf, readOptions } from '../../scripts/options.mjs';
import { bootPackages, stormPackages } from '../../scripts/ready.mjs';
import { loginCalls, replayAll } from '../home/loads/logins.mjs';
import { checkedCalls } from '../home/user.mjs';
import { bundle } from '../support/bundle.mjs';
import { prepare } from '../support/prepare.mjs';
import { isSmoke } from '../support/smoke.mjs';
import { record } from './record.mjs';
import { readLesson } from './recording.mjs';

const { values } = readOptions(import.meta.url, {
  pcs: { type: 'string', default: isSmoke ? '3' : '30', check: between(1, 1000) },
  apart: { type: 'string', default: '0', check: between(0, 600) },
  sides: { type: 'string', default: 'peer,nfs,stream', check: listOf(oneOf('peer', 'nfs', 'stream')) },
  rounds: { type: 'string', default: isSmoke ? '1' : '3', check: between(1, 20) },
  scale: { type: 'string', default: isSmoke ? '20' : '10', check: between(1, 100) },
  timeout: { type: 'string', default: isSmoke ? '150' : '3600', check: between(1, 86_400) },
  alone: flag,
  record: flag,
  smoke: flag,
});
const sides = /** @type {import('./bench.ts').Options['sides']} */ ([...new Set(values.sides.split(','))]);

if (values.record || values.alone) {
  const packages = [...bootPackages, ...stormPackages, 'tcpdump', 'x11-utils'];
  await prepare({ needsRoot: true, packages, images: ['classroom'] });
  if (values.record) await record(sides);
  else {
    const { benchAlone } = /** @type {typeof import('./alone.ts')} */ (await import(await bundle('lesson/alone')));
    await benchAlone({ sides, rounds: Number(values.rounds) });
  }
  process.exit(0);
}

await prepare({ needsRoot: true, packages: stormPackages });
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('lesson/bench')));
const scale = Number(values.scale);
const allHomeCalls = loginCalls({ recording: 'firefox-classroom' });
const homeCalls = allHomeCalls.slice(0, Math.ceil(allHomeCalls.length / scale));
const options = {
  sides,
  scale,
  pcs: Number(values.pcs),
  rounds: Number(values.rounds),
  apartSeconds: Number(values.apart),
  timeoutSeconds: Number(values.timeout),
  replayHome: (ask, home) => replayAll([{ ...checkedCalls('the server', ask), home }], homeCalls),
};
process.exit(await bench(options, readLesson({ withCalls: sides.includes('nfs') })));
