// Lists every command of farm with its arguments, choices and options, from the text of --help.
import { spawn } from 'node:child_process';
import { join } from 'node:path';

const env = { PATH: process.env.PATH, HOME: '/root', COLUMNS: '200' };

function help(checkout, words) {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [join(checkout, 'bin/farm'), ...words, '--help'], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let text = '';
    child.stdout.setEncoding('utf8').on('data', (more) => (text += more));
    child.on('close', (status) => resolve(status === 0 ? text : ''));
  });
}

/** Reads one part of a help text, such as `Options:`. Returns each term with its description in one line. */
function terms(text, heading) {
  const part = new RegExp(`^${heading}:\\n((?:  .*\\n?|\\n(?=  ))*)`, 'm').exec(text)?.[1] ?? '';
  const found = [];
  for (const line of part.split('\n')) {
    const [, term, says] = /^ {2}(\S.*?)(?: {2,}(.*))?$/.exec(line) ?? [];
    if (term !== undefined) found.push([term, says ?? '']);
    else if (found.length > 0) found.at(-1)[1] += ` ${line.trim()}`;
  }
  return found;
}

/** Returns the words of each command, by its name. The name of a value is free, and so is making a value optional. */
export async function commandsOf(checkout, words = []) {
  const text = await help(checkout, words);
  const name = ['farm', ...words].join(' ');
  // An unknown command gets the help of the one above it.
  if (!text.startsWith(`Usage: ${name}`)) return {};
  const valueForms = (value) => (value.startsWith('[') ? ['VALUE', 'OPTIONAL'] : ['VALUE']);
  const choices = (says) => /\(choices: (.*?)\)/.exec(says)?.[1].match(/(?<=")[^", ]+(?=")/g) ?? [];
  const usage = (/^Usage: (.*(?:\n {2,}.*)*)/.exec(text)?.[1] ?? '').replace(/\s+/g, ' ');
  const values = (usage.match(/<[^>]+>|\[[^\]]+\]/g) ?? []).filter((word) => !/options|command/.test(word));
  const own = values.flatMap(valueForms);
  for (const [, says] of terms(text, 'Arguments')) own.push(...choices(says).map((choice) => `= ${choice}`));
  for (const [term, says] of terms(text, 'Options')) {
    const [, list, value] = /^(.*?)(?: ([<[].*))?$/.exec(term);
    const flags = list.split(', ');
    own.push(...flags.flatMap((flag) => (value ? valueForms(value).map((form) => `${flag} ${form}`) : flag)));
    own.push(...choices(says).map((choice) => `${flags.at(-1)} = ${choice}`));
  }
  const all = { [name]: own };
  for (const [term] of terms(text, 'Commands').filter(([term]) => !term.startsWith('help')))
    Object.assign(all, await commandsOf(checkout, [...words, term.split(/[ |]/)[0]]));
  return all;
}
