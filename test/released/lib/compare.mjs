// Finds expected values that are missing or different. Additional values are fine, because a later version may say
// more.
//   node compare.mjs EXPECTED GOT
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const short = (value) => {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length > 160 ? `${text.slice(0, 157)}...` : text;
};
const isObject = (value) => typeof value === 'object' && value !== null;

/** Names an element of a list, for messages and to find its counterpart. */
const nameOf = (value) => {
  if (!isObject(value)) return undefined;
  const key = ['name', 'node', 'path', 'address', 'mac', 'version', 'job', 'file', 'about', 'key'].find(
    (each) => typeof value[each] === 'string',
  );
  return key === undefined ? undefined : `${value[key]}${typeof value.image === 'string' ? ` of ${value.image}` : ''}`;
};

/** Calls `say(place, expected, got)` for each difference; returns how many values were compared. */
function compare(expected, got, say, place = '') {
  if (!isObject(expected)) {
    if (expected !== got) say(place, short(expected), short(got));
    return 1;
  }
  if (Array.isArray(expected)) {
    if (!Array.isArray(got)) {
      say(place, short(expected), short(got));
      return 1;
    }
    const left = [...got];
    let count = 0;
    for (const [index, value] of expected.entries()) {
      const name = nameOf(value);
      const fits = (each) => {
        let isWrong = false;
        compare(value, each, () => (isWrong = true));
        return !isWrong;
      };
      const at = left.findIndex(fits);
      if (at >= 0) {
        left.splice(at, 1);
        count += compare(value, value, () => {});
        continue;
      }
      const twin = name === undefined ? undefined : left.find((each) => nameOf(each) === name);
      count += compare(value, twin, say, `${place}[${name ?? index}]`);
    }
    return count;
  }
  if (!isObject(got) || Array.isArray(got)) {
    say(place, short(expected), short(got));
    return 1;
  }
  let count = 0;
  for (const [key, value] of Object.entries(expected))
    count += compare(value, got[key], say, key.startsWith('/') ? `${place} ${key}` : `${place}.${key}`);
  return count;
}

function filesBelow(top, path = '') {
  return readdirSync(join(top, path), { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? filesBelow(top, join(path, entry.name)) : [join(path, entry.name)],
  );
}

/**
 * Compares all JSON files below `expected` with those below `got`. Prints the differences; returns how many values were
 * compared, and how many are missing.
 */
function compareDirectories(expected, got) {
  let compared = 0;
  let missing = 0;
  for (const file of filesBelow(expected)
    .filter((each) => each.endsWith('.json'))
    .sort()) {
    const say = (place, wanted, there) => {
      missing += 1;
      console.log(`${file.replace(/\.json$/, '')}${place}\n    expected ${wanted}\n    but got  ${there}`);
    };
    let seen;
    try {
      seen = JSON.parse(readFileSync(join(got, file), 'utf8'));
    } catch {
      say('', 'an answer', undefined);
      continue;
    }
    compared += compare(JSON.parse(readFileSync(join(expected, file), 'utf8')), seen, say);
  }
  return { compared, missing };
}

const [expected, got] = process.argv.slice(2);
const { compared, missing } = compareDirectories(expected, got);
console.log(`${compared} values compared, ${missing} missing or different`);
process.exitCode = missing === 0 ? 0 : 1;
