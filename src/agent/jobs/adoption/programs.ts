// Decides which processes run the same program, and keeps what this node has learned about each program.
import { readFile, readlink } from 'node:fs/promises';
import { basename, resolve } from 'node:path';
import { LRUCache } from 'lru-cache';
import { ProgramHistory } from '../../balancing-rules/program-history.ts';
import type { ProcessInfo } from './process-info.ts';
import { UnfitNodes } from './unfit-nodes.ts';

const maxPrograms = 256;
const maxNameLength = 1024;
const interpreters =
  /^(?:python|pypy|perl|ruby|php|lua(?:jit)?|node(?:js)?|java|mono|dotnet|julia|R|octave(?:-cli)?|tclsh|guile|[gm]?awk|(?:ba|da|k|z)?sh)[-\d.]*$/;
/** These arguments give an interpreter its program in another way than as a file. */
const inlineCode = /^-(?:[a-zA-Z]?[cem])?$|[{;(]/;

export interface Program {
  readonly history: ProgramHistory;
  readonly unfit: UnfitNodes;
}

export const newProgram = (): Program => ({ history: new ProgramHistory(), unfit: new UnfitNodes() });

export interface Invocation {
  readonly executable: string;
  /** The arguments after the program's name. */
  readonly args: readonly string[];
  readonly directory: string;
  readonly parent: number;
}

/** An interpreter is named with its script. If it has none, only its siblings are taken to run the same code. */
export function programName({ executable, args, directory, parent }: Invocation): string {
  if (!interpreters.test(basename(executable))) return executable;
  const script = args
    .map((arg) => arg.replace(/^--file=/, ''))
    .find((arg) => inlineCode.test(arg) || (!arg.startsWith('-') && /[./]/.test(arg)));
  return `${executable} ${script === undefined || inlineCode.test(script) ? parent : resolve(directory, script)}`;
}

export class Programs {
  private readonly known = new LRUCache<string, Program>({ max: maxPrograms });

  /** Returns the program of a process that is at home. `isPortable`: mosrun --portable. Throws read errors. */
  async of({ pid, parent, uids }: ProcessInfo, isPortable: boolean): Promise<Program> {
    const executable = await readlink(`/proc/${pid}/exe`);
    const isInterpreter = interpreters.test(basename(executable));
    const args = isInterpreter ? (await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0').slice(1) : [];
    const directory = isInterpreter ? await readlink(`/proc/${pid}/cwd`) : '';
    const key = `${uids[0]} ${isPortable} ${programName({ executable, args, directory, parent })}`;
    if (key.length > maxNameLength) return newProgram();
    const program = this.known.get(key) ?? newProgram();
    this.known.set(key, program);
    return program;
  }
}
