// Translates a job description in JSDL 1.0 (OGF GFD.136) into arguments of sbatch(1). Pure.
// An element that has no translation is refused: JSDL asks that all of a description is satisfied, or none.
import { FarmError } from '../base/errors.ts';
import { shellWord } from './commands.ts';
import { type Element, readXml } from './xml.ts';

/** The parts of a call of sbatch that one element gives. */
interface Part {
  readonly option?: string;
  /** A command before the program. */
  readonly before?: string;
  readonly program?: string;
  readonly argument?: string;
}

type Translation = (element: Element) => readonly Part[];

/** An error in one element, to which `sbatchArguments` adds the file. */
class Refused extends Error {
  constructor({ name, line }: Element, why: string) {
    super(`${line}: <${name}> ${why}`);
  }
}

/** Translates an element by its children. Only those in `many` may stand more than once. */
function of(children: Readonly<Record<string, Translation>>, many: readonly string[] = []): Translation {
  const known = new Map(Object.entries(children));
  return (parent) =>
    parent.children.flatMap((child) => {
      const translate = known.get(child.name);
      if (translate === undefined) throw new Refused(child, `is not taken in <${parent.name}>, which may have: ${[...known.keys()].join(', ')}`);
      if (!many.includes(child.name) && parent.children.find(({ name }) => name === child.name) !== child) throw new Refused(child, 'is there twice');
      if (child.attributes.has('filesystemName')) throw new Refused(child, 'names a file system: write the path that nodes have');
      return translate(child);
    });
}

function option(name: string, value: (element: Element) => string | number): Translation {
  return (element) => [{ option: `--${name}=${value(element)}` }];
}

function words(element: Element): string {
  const text = element.text.trim();
  if (text === '') throw new Refused(element, 'is empty');
  return text;
}

/** sbatch takes `%j` in the name of a file for the job's number, and drops backslashes. */
function fileName(element: Element): string {
  if (element.text.includes('\\')) throw new Refused(element, 'has a backslash, which sbatch would drop');
  return words(element).replaceAll('%', '%%');
}

/** Returns the least whole number that is not below the element's, or that is above it if the element is an exclusive bound. */
function count(element: Element): number {
  const given = /^\+?\d+(\.\d*)?(e[+-]?\d+)?$/i.test(element.text.trim()) ? Number(element.text) : Number.NaN;
  const number = element.attributes.get('exclusiveBound') === 'true' ? Math.floor(given) + 1 : Math.ceil(given);
  if (number < 1 || !Number.isSafeInteger(number)) throw new Refused(element, `has ${JSON.stringify(element.text.trim())}: expected a number above 0`);
  return number;
}

/** Returns the least value that a range of JSDL allows. */
function least(element: Element): number {
  const bounds = element.children.flatMap((child) => (child.name === 'Range' ? child.children : [child]));
  const lower = bounds.filter(({ name }) => ['Exact', 'LowerBoundedRange', 'LowerBound'].includes(name));
  if (lower.length === 0) throw new Refused(element, 'needs <Exact>, <LowerBoundedRange> or <Range>');
  return Math.min(...lower.map(count));
}

function oneOf(...allowed: readonly string[]): Translation {
  return (element) => {
    if (!allowed.includes(words(element))) throw new Refused(element, `has ${JSON.stringify(words(element))}: expected ${allowed.join(' or ')}`);
    return [];
  };
}

const megabytes = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)}M`;
const forPeople: Translation = () => [];

const program = of(
  {
    Executable: (element) => [{ program: words(element) }],
    Argument: ({ text }) => [{ argument: text }],
    Input: option('input', fileName),
    Output: option('output', fileName),
    Error: option('error', fileName),
    WorkingDirectory: option('chdir', words),
    Environment(element) {
      const name = element.attributes.get('name') ?? '';
      if (!/^[A-Za-z_]\w*$/.test(name)) throw new Refused(element, 'needs name="NAME", of letters, digits and _');
      return [{ before: `export ${name}=${shellWord(element.text)}` }];
    },
    WallTimeLimit: option('time', (element) => Math.ceil(count(element) / 60)),
    CPUTimeLimit: (element) => [{ before: `ulimit -t ${count(element)}` }],
    MemoryLimit: option('mem', (element) => megabytes(count(element))),
  },
  ['Argument', 'Environment'],
);

const resources = of({
  CandidateHosts(element) {
    of({ HostName: forPeople }, ['HostName'])(element);
    return [{ option: `--nodelist=${element.children.map(words).join(',')}` }];
  },
  ExclusiveExecution: (element) => [...oneOf('true', 'false', '1', '0')(element), ...(/true|1/.test(element.text) ? [{ option: '--exclusive' }] : [])],
  OperatingSystem: of({ OperatingSystemType: of({ OperatingSystemName: oneOf('LINUX') }), Description: forPeople }),
  CPUArchitecture: of({ CPUArchitectureName: oneOf('x86_64', 'x86') }),
  IndividualCPUCount: option('mincpus', least),
  IndividualPhysicalMemory: option('mem', (element) => megabytes(least(element))),
  TotalCPUCount: option('ntasks', least),
  TotalResourceCount: option('nodes', least),
});

const definition = of({
  JobDescription: of({
    JobIdentification: of({ JobName: option('job-name', words), JobProject: option('account', words), Description: forPeople, JobAnnotation: forPeople }, [
      'JobAnnotation',
    ]),
    Application: of({
      POSIXApplication: program,
      HPCProfileApplication: program,
      ApplicationName: forPeople,
      ApplicationVersion: forPeople,
      Description: forPeople,
    }),
    Resources: resources,
  }),
});

/** Returns the arguments of sbatch for the text of `file`. Throws `jsdl.syntax`, `jsdl.invalid`. */
export function sbatchArguments(text: string, file: string): readonly string[] {
  const root = readXml(text, file);
  try {
    if (root.name !== 'JobDefinition') throw new Refused(root, 'is no description of a job, which begins with <JobDefinition>');
    const parts = definition(root);
    const all = (key: keyof Part): readonly string[] => parts.flatMap((part) => part[key] ?? []);
    if (all('program').length !== 1) throw new Refused(root, 'needs one <Executable>, in a <POSIXApplication>');
    const options = all('option');
    const has = (name: string): number => options.filter((each) => each.startsWith(`--${name}=`)).length;
    if (has('mem') > 1) throw new Refused(root, 'has <MemoryLimit> and <IndividualPhysicalMemory>, which are one value for Slurm');
    // Without a number of nodes sbatch would take all candidates.
    const oneCandidate = has('nodelist') > 0 && has('nodes') === 0 ? ['--nodes=1'] : [];
    const command = `exec ${[...all('program'), ...all('argument')].map(shellWord).join(' ')}`;
    return [...options, ...oneCandidate, `--wrap=${[...all('before'), command].join('; ')}`];
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    throw new FarmError('jsdl.invalid', `${file}:${error.message}`, 'docs/jobs/slurm.md lists the elements that are taken');
  }
}
