// Checks a recipe's answers to the questions of packages, which are in the format of debconf-set-selections(1). That
// program only warns of a wrong line, and minutes into a build.
import * as z from 'zod';

const types = ['boolean', 'error', 'multiselect', 'note', 'password', 'seen', 'select', 'string', 'text', 'title'];
const format = 'PACKAGE QUESTION TYPE ANSWER';

export const debconfSchema = z.string(`expected |, and below it lines of ${format}`).superRefine((text, context) => {
  for (const line of text.replace(/\\\r?\n/g, ' ').split('\n')) {
    const message = lineProblem(line.trim());
    if (message !== undefined) context.addIssue({ code: 'custom', message });
  }
});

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
