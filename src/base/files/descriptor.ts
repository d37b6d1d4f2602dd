// Opens a file for `using`, since Node.js gives a bare number for a file that is opened synchronously.
import { closeSync, openSync } from 'node:fs';

/** Takes the arguments of `openSync`. */
export function openDescriptor(...args: Parameters<typeof openSync>): Disposable & { readonly fd: number } {
  const fd = openSync(...args);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}
