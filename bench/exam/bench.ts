// Times what a teacher waits for, from her request until the server has the confirmation of the last PC. The server is
// real. The PCs speak its protocol, but apply nothing, so their own time for the firewall and the logouts comes on top.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { examDirectory } from '../../src/features/exams/homes.ts';
import { askExams } from '../../src/features/exams/requests.ts';
import { askSwitches } from '../../src/features/offline/requests.ts';
import '../../test/support/features.ts';
import { type SimulatedRoom, simulateRoom } from '../../test/support/simulated-room.ts';
import { median } from '../support/median.ts';

const teacherUid = 1002;
const firstPupilUid = 2001;

/** Three sheets, and for each pupil a document beside about as many small files as Xfce and LibreOffice leave. */
const tasks = { files: 3, bytes: 300_000 };
const work = { bytes: 100_000, smallFiles: 100, smallBytes: 2000 };

export async function bench({ nodes, rounds }: { readonly nodes: number; readonly rounds: number }): Promise<void> {
  const uids = Array.from({ length: nodes }, (_, index) => firstPupilUid + index);
  const settings = [
    `  teacher: { uid: ${teacherUid}, teaches: [7a] }`,
    ...uids.map((uid) => `  p${uid}: { uid: ${uid}, class: 7a }`),
    'groups: { class-7a: { gid: 70000, class: 7a } }',
  ].join('\n');
  const room = await simulateRoom({ nodes, jobsEach: 0, settings });
  const times = new Map<string, number[]>();
  const timed: Timed = async (what, act) => {
    const began = performance.now();
    const result = await act();
    times.getOrInsert(what, []).push(performance.now() - began);
    return result;
  };
  try {
    writeFiles(join(room.directory, 'shared/home/teacher/test'), tasks.files, tasks.bytes);
    execFileSync('chown', ['-R', `${teacherUid}:${teacherUid}`, join(room.directory, 'shared/home/teacher')]);
    for (let round = 0; round < rounds; round++) {
      await switchInternet(room, timed);
      await holdExam(room, uids, timed);
    }
  } finally {
    await room.end();
  }
  console.log(`${nodes} PCs and pupils; the median and the slowest of ${rounds}, in ms`);
  for (const [what, all] of times)
    console.log(`${what.padEnd(32)}${[median(all), Math.max(...all)].map((ms) => ms.toFixed(0).padStart(8)).join('')}`);
}

type Timed = <Result>(what: string, act: () => Promise<Result>) => Promise<Result>;

async function switchInternet({ directory }: SimulatedRoom, timed: Timed): Promise<void> {
  for (const on of [false, true]) {
    const change = { what: 'internet', on, by: 'teacher' } as const;
    const { unconfirmed, off } = await timed(`internet ${on ? 'on' : 'off'}`, () => askSwitches(directory, { change }));
    if (unconfirmed.length + off.length > 0) throw new Error('some PCs have not confirmed the switch');
  }
}

async function holdExam(room: SimulatedRoom, uids: readonly number[], timed: Timed): Promise<void> {
  const { directory, agents } = room;
  const start = { action: 'start', teacher: 'teacher', class: '7a', folder: 'test' } as const;
  const [exam] = await timed('start of the exam', () => askExams(directory, start));
  if (exam === undefined || exam.unconfirmed.length > 0) throw new Error('some PCs have not confirmed the exam');
  await timed('all pupils log in at once', async () => {
    agents.lines.length = 0;
    for (const [index, uid] of uids.entries()) room.change({ node: `n${index + 1}`, people: [uid], seats: uid });
    for (const index of uids.keys()) await agents.heard('seated', ({ node }) => node === `n${index + 1}`);
  });
  for (const uid of uids) {
    const home = join(examDirectory(directory, exam.id, uid), 'home');
    writeFiles(join(home, 'answer'), 1, work.bytes);
    writeFiles(join(home, '.config/programs'), work.smallFiles, work.smallBytes);
    execFileSync('chown', ['-R', `${uid}:${uid}`, home]);
  }
  execFileSync('sync');
  await timed("the teacher's list", () => askExams(directory, { action: 'list' }));
  const [ended] = await timed('end, with all homes collected', () =>
    askExams(directory, { action: 'end', by: 'teacher' }),
  );
  if (ended?.pupils.every((pupil) => pupil.work !== undefined && pupil.work.keptIn === undefined) !== true)
    throw new Error('some homes were not wholly collected');
}

function writeFiles(directory: string, count: number, bytes: number): void {
  mkdirSync(directory, { recursive: true });
  for (let index = 0; index < count; index++) writeFileSync(join(directory, `file${index}`), randomBytes(bytes));
}
