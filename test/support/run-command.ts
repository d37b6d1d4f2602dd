// Runs a farm command in this process and captures its output.
import { Command } from 'commander';
import { failureText } from '../../src/cli/failure-text.ts';

export interface CommandResult {
  readonly stdout: string;
  readonly stderr: string;
  readonly status: number;
}

/** Runs `farm -C directory ...words` with only `command` registered. */
export async function runCommand(
  command: Command,
  directory: string,
  words: readonly string[],
): Promise<CommandResult> {
  const output = { stdout: '', stderr: '' };
  const { stdout, stderr } = process;
  const before = { stdout: stdout.write, stderr: stderr.write, log: console.log };
  const keep = (stream: 'stdout' | 'stderr') => (text: string | Uint8Array) => {
    output[stream] += String(text);
    return true;
  };
  stdout.write = keep('stdout');
  stderr.write = keep('stderr');
  console.log = (text: unknown) => void keep('stdout')(`${String(text)}\n`);
  process.exitCode = 0;
  try {
    const program = new Command('farm').option('-C, --directory <dir>').enablePositionalOptions().exitOverride();
    program.addCommand(command.copyInheritedSettings(program));
    await program.parseAsync(['-C', directory, ...words], { from: 'user' });
    return { ...output, status: Number(process.exitCode) };
  } catch (error) {
    return { stdout: output.stdout, stderr: `${output.stderr}${failureText(error)}`, status: 2 };
  } finally {
    Object.assign(stdout, { write: before.stdout });
    Object.assign(stderr, { write: before.stderr });
    console.log = before.log;
    process.exitCode = 0;
  }
}
