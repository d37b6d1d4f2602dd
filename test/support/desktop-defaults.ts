// The files of the classroom's recipe that set the defaults of the desktop and its programs. Laid over a built image,
// they let a changed default be measured without a new build.
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { loadRecipe } from '../../src/image/recipe.ts';

const ofFirefox = /firefox|fonts|^etc\/environment$/;
const ofDesktop = /libreoffice|^etc\/xdg\//;

function filesMatching(...patterns: readonly RegExp[]) {
  return loadRecipe('classroom')
    .files.filter((file) => file.kind === 'file')
    .filter(({ path }) => patterns.some((pattern) => pattern.test(path)));
}

export function writeDesktopDefaults(root: string): void {
  for (const { path, content, mode } of filesMatching(ofFirefox, ofDesktop)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content, { mode });
  }
}

/** Returns the lines of the files that Firefox reads, each after its file's path, and without comments. */
export function firefoxDefaults(): readonly string[] {
  return filesMatching(ofFirefox).flatMap(({ path, content }) =>
    String(content)
      .split('\n')
      .filter((line) => !/^\s*(\/\/|#|$)/.test(line))
      .map((line) => `/${path}: ${line.trim()}`),
  );
}

export function firefoxDefaultsDigest(): string {
  return createHash('sha256').update(firefoxDefaults().join('\n')).digest('hex').slice(0, 16);
}
