// Turns the reports of failed hooks into an error. A report is a line `farm-failed: KIND SUBJECT`, followed by the
// failed program's output in lines `farm-quote: TEXT`.
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { didYouMean } from '../../base/validation-errors.ts';
import type { Recipe } from '../recipe.ts';
import { compareVersions } from '../versions.ts';

export function isReportLine(line: string): boolean {
  return /^farm-(failed|quote): /.test(line);
}

/** The last report counts, since the compiler's follows that of the step which ran it. */
export function hookFailure(reportLines: readonly string[], { suite, kernel }: Recipe): FarmError | undefined {
  const start = reportLines.findLastIndex((line) => line.startsWith('farm-failed: '));
  const [, kind, ...words] = reportLines[start]?.trim().split(' ') ?? [];
  const subject = words.join(' ');
  const output = reportLines
    .slice(start + 1)
    .map((line) => `\n  ${printable(line.slice('farm-quote: '.length).replaceAll('\t', ' '))}`)
    .join('');
  switch (kind) {
    case 'kernel':
      return noSuchKernel(suite, kernel, words);
    case 'modules':
      return new FarmError(
        'image.kernel',
        `the package ${kernel} does not provide a kernel with modules`,
        'name another package with kernel: in the recipe',
      );
    case 'headers':
      return new FarmError(
        'image.driver',
        `${subject}, which DKMS needs, cannot be installed:${output}`,
        'name a kernel that has such a package with kernel: in the recipe',
      );
    case 'driver':
      return new FarmError(
        'image.driver',
        `the driver ${subject} cannot be built for ${kernel} of ${suite}:${output}`,
        'use a version of the driver that supports this kernel, or name another with kernel: in the recipe',
      );
    case 'script':
      return new FarmError(
        'image.script',
        `${subject} failed:${output}`,
        'correct the script; to try its commands, run farm image shell --discard on a built image',
      );
    case 'version':
      return versionGone(words);
    case 'essential':
      return new FarmError(
        'image.packages',
        `the recipe leaves out ${subject}, which is essential: all other packages may rely on it`,
        `remove ${subject}- from packages:; to omit some of its files, use exclude:`,
      );
    case 'debconf':
      return new FarmError('image.packages', `debconf takes no answers:${output}`, 'correct debconf: in the recipe');
    case 'sources':
      return conflictingSources(words);
    case 'apt':
      return new FarmError(
        'image.apt',
        `apt would not work in the image:${output}`,
        "correct the recipe's scripts, or its files in /etc/apt; a .deb file belongs under packages:, where it gets its dependencies",
      );
    default:
      return undefined;
  }
}

/** `place` is `packages`, or the file that has the pin. */
function versionGone([name, wanted, place, ...versions]: readonly string[]): FarmError {
  const isPin = place !== 'packages';
  const source = isPin ? `${place} of the recipe pins ${name} to` : `packages: in the recipe asks for ${name}`;
  return new FarmError(
    'image.packages',
    `${source} ${wanted}, but the archives have only ${versions.join(', ')}`,
    `write one of these versions, or name a .deb file of ${wanted} under packages:`,
  );
}

function conflictingSources([option, url, ...files]: readonly string[]): FarmError {
  return new FarmError(
    'image.apt',
    `apt would not work in the image: ${files.join(' and ')} name the repository ${url} with different values of ${option}`,
    'if a package has added one of these files, empty it under files: in the recipe, with { content: "" }',
  );
}

const kernelPrefix = 'linux-image-';
/** Names without a digit after `linux-image-` are metapackages, including Ubuntu's `linux-image-generic-6.8`. */
const versionedKernelPattern = /^linux-image-[0-9]/;

/** Builds the error for an unknown kernel package, with suggestions. */
export function noSuchKernel(suite: string, kernel: string, known: readonly string[]): FarmError {
  const packages = known.filter((name) => !/-(dbg|unsigned|template)(-|$)/.test(name));
  const metapackages = packages.filter((name) => !versionedKernelPattern.test(name)).sort();
  const versions = packages
    .filter((name) => versionedKernelPattern.test(name))
    .sort((a, b) => compareVersions(b.slice(kernelPrefix.length), a.slice(kernelPrefix.length)));
  const [newest] = versions;
  const more =
    newest === undefined
      ? ''
      : `${metapackages.length === 0 ? '' : '; and '}${versions.length} of one version each, such as ${newest}`;
  return new FarmError(
    'image.kernel',
    `${suite} has no kernel package ${kernel}${didYouMean(kernel, packages)}`,
    `it has: ${metapackages.join(', ')}${more}`,
  );
}
