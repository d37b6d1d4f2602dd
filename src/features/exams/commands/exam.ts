// farm exam start, list, extend and end.
import { Command, Option } from 'commander';
import { printable } from '../../../base/printable.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { type JsonOption, report } from '../../../cli/report.ts';
import { table } from '../../../cli/text.ts';
import { minutesArgument, roomArgument, sitesOption } from '../../offline/commands/options.ts';
import { clockText } from '../../offline/text.ts';
import { problemsText, unconfirmedProblems } from '../../offline/unconfirmed.ts';
import { askExams, type ExamRequest } from '../requests.ts';
import type { ExamView } from '../schemas.ts';
import { check } from '../view.ts';

interface Options extends JsonOption {
  readonly pupils?: string[];
  readonly for?: number;
  readonly sites?: string[];
  readonly spelling?: boolean;
}

export function examCommand(): Command {
  const commands = [start(), list(), extend(), end()].map((each) => each.option('--json', 'output as JSON'));
  return commands.reduce((exam, each) => exam.addCommand(each), new Command('exam').description('start and end exams'));
}

function pupilsOption(): Option {
  return new Option('--pupils <logins>', 'only these pupils, with commas between them').argParser((text) =>
    text.split(','),
  );
}

function start(): Command {
  return new Command('start')
    .description('start an exam, which logs out everybody in the room but teachers')
    .argument('<teacher>', 'who gets the work')
    .argument('<class>', 'the class that writes')
    .argument('<folder>', "the tasks, in the teacher's home")
    .addArgument(roomArgument())
    .addOption(pupilsOption())
    .option('--for <time>', 'warn the pupils five minutes before this time is over, and then', minutesArgument)
    .addOption(sitesOption())
    .option('--spelling', 'allow the spelling check')
    .action(
      (
        teacher: string,
        className: string,
        folder: string,
        room: string | undefined,
        options: Options,
        command: Command,
      ) => {
        const { pupils, for: minutes, sites, spelling } = options;
        return send(command, {
          action: 'start',
          teacher,
          class: className,
          folder,
          room,
          pupils,
          minutes,
          sites,
          spelling,
        });
      },
    );
}

function list(): Command {
  return new Command('list')
    .description("list the exams of the last week, with each pupil's seat and last saved file")
    .argument('[room]', 'only this room')
    .action((room: string | undefined, _: Options, command: Command) => send(command, { action: 'list', room }));
}

function extend(): Command {
  return new Command('extend')
    .description('give the pupils more time')
    .argument('<time>', 'such as 15m', minutesArgument)
    .addArgument(roomArgument())
    .addOption(pupilsOption())
    .action((minutes: number, room: string | undefined, { pupils }: Options, command: Command) =>
      send(command, { action: 'extend', room, pupils, minutes }),
    );
}

function end(): Command {
  return new Command('end')
    .description('log the pupils out, and collect their homes')
    .addArgument(roomArgument())
    .addOption(pupilsOption())
    .action((room: string | undefined, { pupils }: Options, command: Command) =>
      send(command, { action: 'end', room, pupils, by: 'root' }),
    );
}

async function send(command: Command, request: ExamRequest): Promise<void> {
  const exams = await askExams(farmDirectory(command), request);
  report(command.opts<Options>(), exams, () => (exams.length === 0 ? 'No exams.\n' : exams.map(examText).join('\n')));
  const hasTrouble = ({ unconfirmed, pupils }: ExamView): boolean =>
    unconfirmed.length > 0 || pupils.some(({ failure, work }) => (failure ?? work?.keptIn) !== undefined);
  if (request.action !== 'list' && exams.some(hasTrouble)) process.exitCode = 1;
}

function examText(exam: ExamView): string {
  const { name, room, teacher, startedAt, pupils } = exam;
  const time = (at: number | undefined, otherwise: string): string => (at === undefined ? otherwise : clockText(at));
  const rows = pupils.map(({ login, state, seat = '-', until, savedAt, work }) => [
    login,
    state,
    seat,
    time(until, '-'),
    time(savedAt, 'nothing'),
    printable(work?.folder ?? ''),
  ]);
  const notes = pupils.flatMap(({ login, failure, work }) =>
    [
      failure && `not collected: ${failure}`,
      ...(work?.leftOut ?? []).map((text) => `left out ${text}`),
      work?.keptIn && `the home may have more, and stays in ${work.keptIn}`,
    ].flatMap((note) => (note ? `${printable(`${login}: ${note}`)}\n` : [])),
  );
  return [
    `${printable(name)}: class ${exam.class} in room ${room}, by ${teacher}, from ${clockText(startedAt)}\n`,
    table([['PUPIL', 'STATE', 'SEAT', 'UNTIL', 'SAVED', 'COLLECTED IN'], ...rows]),
    ...notes,
    problemsText(unconfirmedProblems(exam, check, 'the exam')),
  ].join('');
}
