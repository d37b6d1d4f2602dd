// Checks a recipe's answers to the questions of packages, which are in the format of debconf-set-selections(1). That
// program only warns of a wrong line, and minutes into a build.
import * as z from 'zod';

const types = ['boolean', 'error', 'multiselect', 'note', 'password', 'seen', 'select', 'string', 'text', 'title'];
const format = 'PACKAGE QUESTION TYPE ANSWER';

export const debconfSchema = z
  .string(`expected |, and below it lines of ${format}`)
  .overwrite(withoutPadding)
  .superRefine((text, context) => {
    for (const line of text.split('\n')) {
      const message = lineProblem(line);
      if (message !== undefined) context.addIssue({ code: 'custom', message });
    }
  });

/** Joins continued lines, and drops the spaces around each answer. debconf would keep them, and ` true` is not true. */
function withoutPadding(text: string): string {
  const lines = text.replace(/\\\r?\n/g, '').split('\n');
  return lines.map((line) => line.trim().replace(/^(\S+)\s+(\S+)\s+(\S+)\s+/, '$1 $2 $3 ')).join('\n');
}

/** The message quotes no answer, which may be a password. */
function lineProblem(line: string): string | undefined {
  if (line === '' || line.startsWith('#')) return undefined;
  const [owner, question, type = '', ...answer] = line.split(/[ \t]+/);
  if (!types.includes(type))
    return `expected ${format} in the line that begins with ${owner}; TYPE is one of ${types.join(', ')}`;
  if ((type === 'boolean' || type === 'seen') && !/^(true|false)?$/.test(answer.join(' ')))
    return `expected true or false as the answer to ${question}`;
  return undefined;
}
