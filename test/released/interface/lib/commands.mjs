// Lists every command of farm with its arguments, choices and options, one a line, from the text of --help.
//   node commands.mjs CHECKOUT
import { spawn } from 'node:child_process';
import { join } from 'node:path';

const checkout = process.argv[2];
const env = { PATH: process.env.PATH, HOME: '/root', COLUMNS: '200' };

function help(words) {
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

export async function visit(words = []) {
  const text = await help(words);
  const name = ['farm', ...words].join(' ');
  if (text === '') return [];
  const lines = [name];
  const usage = (/^Usage: (.*(?:\n {2,}.*)*)/.exec(text)?.[1] ?? '').replace(/\s+/g, ' ').slice(name.length).trim();
  for (const word of usage.match(/<[^>]+>|\[[^\]]+\]/g) ?? [])
    if (!/options|command/.test(word)) lines.push(`${name} ${word}`);
  for (const [term, says] of terms(text, 'Arguments')) {
    for (const [choice] of /\(choices: (.*?)\)/.exec(says)?.[1].matchAll(/"[^"]+"/g) ?? [])
      lines.push(`${name} ${term} = ${choice.slice(1, -1)}`);
  }
  for (const [term, says] of terms(text, 'Options')) {
    const [, flags, value = ''] = /^(.*?)(?: ([<[].*))?$/.exec(term);
    for (const flag of flags.split(', ')) lines.push(`${name} ${flag}${value === '' ? '' : ` ${value}`}`);
    for (const [choice] of /\(choices: (.*?)\)/.exec(says)?.[1].matchAll(/"[^"]+"/g) ?? [])
      lines.push(`${name} ${flags.split(', ').at(-1)} = ${choice.slice(1, -1)}`);
  }
  const below = terms(text, 'Commands')
    .map(([term]) => term.split(/[ |]/)[0])
    .filter((each) => each !== 'help');
  for (let at = 0; at < below.length; at += 3)
    lines.push(...(await Promise.all(below.slice(at, at + 3).map((each) => visit([...words, each])))).flat());
  return lines;
}

if (process.argv[1]?.endsWith('commands.mjs')) console.log((await visit()).join('\n'));
