// Translates JSDL 1.0 (OGF GFD.136) into sbatch(1) arguments. Pure. Unsupported elements are rejected, since JSDL
// forbids partial fulfilment.
import { FarmError } from '../../base/errors.ts';
import { type Element, readXml } from '../../base/files/xml.ts';
import { shellWord } from '../../base/shell.ts';

/** One element's contribution to the sbatch command. */
interface Part {
  readonly option?: string;
  /** A shell command to run before the program. */
  readonly before?: string;
  readonly program?: string;
  readonly argument?: string;
}

type Translation = (element: Element) => readonly Part[];

/** An error in one element, to which `sbatchArguments` adds the file. */
class ElementError extends Error {
  constructor({ name, line }: Element, why: string) {
    super(`${line}: <${name}> ${why}`);
  }
}

/** Translates an element's children. Only those in `many` may repeat. */
function byChildren(children: Readonly<Record<string, Translation>>, many: readonly string[] = []): Translation {
  const known = new Map(Object.entries(children));
  return (parent) =>
    parent.children.flatMap((child) => {
      const translate = known.get(child.name);
      if (translate === undefined)
        throw new ElementError(
          child,
          `is not supported in <${parent.name}>, which may have: ${[...known.keys()].join(', ')}`,
        );
      if (!many.includes(child.name) && parent.children.find(({ name }) => name === child.name) !== child)
        throw new ElementError(child, 'occurs twice');
      if (child.attributes.has('filesystemName'))
        throw new ElementError(child, 'names a file system: write the path that nodes have');
      return translate(child);
    });
}

function option(name: string, value: (element: Element) => string | number): Translation {
  return (element) => [{ option: `--${name}=${value(element)}` }];
}

function requiredText(element: Element): string {
  const text = element.text.trim();
  if (text === '') throw new ElementError(element, 'is empty');
  return text;
}

/** In file names, sbatch expands `%j` and drops backslashes. */
function fileName(element: Element): string {
  if (element.text.includes('\\')) throw new ElementError(element, 'has a backslash, which sbatch would drop');
  return requiredText(element).replaceAll('%', '%%');
}

/** Rounds the value up to an integer; strictly up for an exclusive bound. */
function count(element: Element): number {
  const given = /^\+?\d+(\.\d*)?(e[+-]?\d+)?$/i.test(element.text.trim()) ? Number(element.text) : Number.NaN;
  const number = element.attributes.get('exclusiveBound') === 'true' ? Math.floor(given) + 1 : Math.ceil(given);
  if (number < 1 || !Number.isSafeInteger(number))
    throw new ElementError(element, `has ${JSON.stringify(element.text.trim())}: expected a number above 0`);
  return number;
}

/** Returns the minimum of a JSDL range. */
function lowerBound(element: Element): number {
  const bounds = element.children.flatMap((child) => (child.name === 'Range' ? child.children : [child]));
  const lower = bounds.filter(({ name }) => ['Exact', 'LowerBoundedRange', 'LowerBound'].includes(name));
  if (lower.length === 0) throw new ElementError(element, 'needs <Exact>, <LowerBoundedRange> or <Range>');
  return Math.min(...lower.map(count));
}

function oneOf(...allowed: readonly string[]): Translation {
  return (element) => {
    if (!allowed.includes(requiredText(element)))
      throw new ElementError(element, `has ${JSON.stringify(requiredText(element))}: expected ${allowed.join(' or ')}`);
    return [];
  };
}

const megabytes = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)}M`;
const ignored: Translation = () => [];

const program = byChildren(
  {
    Executable: (element) => [{ program: requiredText(element) }],
    Argument: ({ text }) => [{ argument: text }],
    Input: option('input', fileName),
    Output: option('output', fileName),
    Error: option('error', fileName),
    WorkingDirectory: option('chdir', requiredText),
    Environment(element) {
      const name = element.attributes.get('name') ?? '';
      if (!/^[A-Za-z_]\w*$/.test(name)) throw new ElementError(element, 'needs name="NAME", of letters, digits and _');
      return [{ before: `export ${name}=${shellWord(element.text)}` }];
    },
    WallTimeLimit: option('time', (element) => Math.ceil(count(element) / 60)),
    CPUTimeLimit: (element) => [{ before: `ulimit -t ${count(element)}` }],
    MemoryLimit: option('mem', (element) => megabytes(count(element))),
  },
  ['Argument', 'Environment'],
);

const resources = byChildren({
  CandidateHosts(element) {
    byChildren({ HostName: ignored }, ['HostName'])(element);
    return [{ option: `--nodelist=${element.children.map(requiredText).join(',')}` }];
  },
  ExclusiveExecution: (element) => [
    ...oneOf('true', 'false', '1', '0')(element),
    ...(/true|1/.test(element.text) ? [{ option: '--exclusive' }] : []),
  ],
  OperatingSystem: byChildren({
    OperatingSystemType: byChildren({ OperatingSystemName: oneOf('LINUX') }),
    Description: ignored,
  }),
  CPUArchitecture: byChildren({ CPUArchitectureName: oneOf('x86_64', 'x86') }),
  IndividualCPUCount: option('mincpus', lowerBound),
  IndividualPhysicalMemory: option('mem', (element) => megabytes(lowerBound(element))),
  TotalCPUCount: option('ntasks', lowerBound),
  TotalResourceCount: option('nodes', lowerBound),
});

const definition = byChildren({
  JobDescription: byChildren({
    JobIdentification: byChildren(
      {
        JobName: option('job-name', requiredText),
        JobProject: option('account', requiredText),
        Description: ignored,
        JobAnnotation: ignored,
      },
      ['JobAnnotation'],
    ),
    Application: byChildren({
      POSIXApplication: program,
      HPCProfileApplication: program,
      ApplicationName: ignored,
      ApplicationVersion: ignored,
      Description: ignored,
    }),
    Resources: resources,
  }),
});

/** Returns the arguments of sbatch for the text of `file`. Throws `jsdl.syntax`, `jsdl.invalid`. */
export function sbatchArguments(text: string, file: string): readonly string[] {
  const syntaxError = (line: number, why: string): FarmError =>
    new FarmError('jsdl.syntax', `${file}:${line}: ${why}`, 'the file has to be XML in UTF-8; write & as &amp;');
  const damagedLine = text.split('\n').findIndex((line) => /[\0\ufffd]/.test(line)) + 1;
  if (damagedLine > 0) throw syntaxError(damagedLine, 'this is not UTF-8 text');
  const root = readXml(text, syntaxError);
  try {
    if (root.name !== 'JobDefinition')
      throw new ElementError(root, 'is not a job description, which starts with <JobDefinition>');
    const parts = definition(root);
    const all = (key: keyof Part): readonly string[] => parts.flatMap((part) => part[key] ?? []);
    if (all('program').length !== 1) throw new ElementError(root, 'needs one <Executable>, in a <POSIXApplication>');
    const options = all('option');
    const has = (name: string): number => options.filter((each) => each.startsWith(`--${name}=`)).length;
    if (has('mem') > 1)
      throw new ElementError(root, 'has <MemoryLimit> and <IndividualPhysicalMemory>, which are one value for Slurm');
    // Without --nodes, sbatch would allocate every candidate host.
    const oneCandidate = has('nodelist') > 0 && has('nodes') === 0 ? ['--nodes=1'] : [];
    const command = `exec ${[...all('program'), ...all('argument')].map(shellWord).join(' ')}`;
    return [...options, ...oneCandidate, `--wrap=${[...all('before'), command].join('; ')}`];
  } catch (error) {
    if (!(error instanceof ElementError)) throw error;
    throw new FarmError(
      'jsdl.invalid',
      `${file}:${error.message}`,
      'for the elements that are taken, see: farm docs reference/commands/job',
    );
  }
}
