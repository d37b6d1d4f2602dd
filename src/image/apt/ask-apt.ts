// Asks the server's apt for its settings.
import { printable } from '../../base/printable.ts';
import { isInstalled, ProgramError, run } from '../../base/processes.ts';

export interface AskOptions {
  /** The repositories that apt will use. */
  readonly urls: readonly string[];
  readonly onWarning: (message: string) => void;
  readonly signal: AbortSignal;
}

/** Returns the program's output. The download may well work without the setting, so a failure is only a warning. */
export async function askApt(program: string, args: readonly string[], options: AskOptions): Promise<string> {
  const { onWarning, signal } = options;
  if (!isInstalled('apt-config')) return '';
  try {
    return String(await run(program, args, { env: { ...process.env, LC_ALL: 'C' }, signal }));
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof ProgramError)) throw error;
    onWarning(`this server's apt cannot tell its settings: ${printable(withoutPasswords(error.stderr.join(' ')))}`);
    return '';
  }
}

/** Hides the user and password of each URL in a program's output. */
export function withoutPasswords(text: string): string {
  return text.replace(/:\/\/[^\s/]*@/g, '://***@');
}
