// A recipe's additional apt repositories. Each becomes a deb822 file (sources.list(5)) that contains its key, so the
// key is trusted for that repository alone, and the file works both during the build and inside the image.
import * as z from 'zod';
import type { RecipeFile } from './recipe-file.ts';

export interface Repository {
  readonly name: string;
  readonly url: string;
  /** Ends in a slash if the repository is flat. */
  readonly suite: string;
  /** Defaults to `main`, unless the repository is flat. */
  readonly components?: readonly string[] | undefined;
  /** Binary OpenPGP public keys; undefined for the keys of the distribution. */
  readonly key: Buffer | undefined;
}

const expectedUrl = 'expected the address of a repository, such as https://apt.example.org/debian';
const expectedSuite = 'expected a suite such as trixie or stable, or ./ for a flat repository';
const word = /^[\w./+~-]+$/;

const repositoryKeysSchema = z.strictObject({
  url: z.url({ protocol: /^https?$/, error: expectedUrl }).regex(/^\S+$/, expectedUrl),
  suite: z.string(expectedSuite).regex(word, expectedSuite),
  components: z.array(z.string().regex(word, 'expected a component such as main')).min(1).optional(),
  key: z
    .string()
    .min(1)
    .refine((path) => !/:\/\/|\n/.test(path), 'expected the name of a file; save the key beside the recipe')
    .optional(),
});

export const repositoryKeys: readonly string[] = Object.keys(repositoryKeysSchema.shape);

export const repositoriesSchema = z.record(
  z.string().regex(/^\w[\w.-]*$/, 'expected a name of letters, digits, dots and hyphens'),
  repositoryKeysSchema.refine(({ suite, components }) => !suite.endsWith('/') || components === undefined, {
    path: ['components'],
    error: 'a flat repository, whose suite ends in a slash, has no components',
  }),
);

const armorBegin = '-----BEGIN PGP PUBLIC KEY BLOCK-----';
const armorEnd = '-----END PGP PUBLIC KEY BLOCK-----';

/** The possible first bytes of a public key packet (RFC 4880, 4.2). */
const publicKeyTags: readonly number[] = [0x98, 0x99, 0x9a, 0xc6];

/** Returns the binary form of a binary or armored file of public keys, or undefined for any other file. */
export function decodePublicKeys(file: Buffer): Buffer | undefined {
  const blocks = file.toString('latin1').split(armorBegin).slice(1);
  const bytes = blocks.length === 0 ? file : Buffer.concat(blocks.map(decodeArmor));
  return publicKeyTags.includes(bytes[0] ?? 0) ? bytes : undefined;
}

/** Skips the armor's headers and checksum (RFC 4880, 6.2). */
function decodeArmor(block: string): Buffer {
  const [body = ''] = block.split(armorEnd);
  const lines = body.split(/[\r\n]/).filter((line) => /^[A-Za-z0-9+/]+=*$/.test(line.trim()));
  return Buffer.from(lines.join(''), 'base64');
}

export function sourcesFile(
  { name, url, suite, components = ['main'], key }: Repository,
  acceptsExpired = false,
): RecipeFile {
  const lines = ['Types: deb', `URIs: ${url}`, `Suites: ${suite}`];
  if (!suite.endsWith('/')) lines.push(`Components: ${components.join(' ')}`);
  if (acceptsExpired) lines.push('Check-Valid-Until: no');
  if (key !== undefined) {
    const armor = [armorBegin, '.', ...(key.toString('base64').match(/.{1,64}/g) ?? []), armorEnd];
    lines.push('Signed-By:', ...armor.map((line) => ` ${line}`));
  }
  const content = Buffer.from(`${lines.join('\n')}\n`);
  return { path: `etc/apt/sources.list.d/${name}.sources`, kind: 'file', content, mode: 0o644 };
}
