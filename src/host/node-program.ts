// Names the Node.js for this process's children.
import { existsSync } from 'node:fs';

/**
 * A server runs for months, and an update may remove the directory of its Node.js. The kernel keeps the running file,
 * and a child that is about to start a program still has it under /proc/self.
 */
export function nodeProgram(): string {
  return existsSync(process.execPath) ? process.execPath : '/proc/self/exe';
}
