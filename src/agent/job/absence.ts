// Reads things that may be gone, such as the files of a process that has just ended. Every other error is thrown.
import { systemCode } from '../../base/errors.ts';

/** No such file; no such process; the cgroup was removed while its file was open. */
const goneCodes: readonly (string | undefined)[] = ['ENOENT', 'ESRCH', 'ENODEV'];

/** Returns undefined for an error that says that something is gone, and throws any other. For `catch` of a promise. */
export function ifGone(error: unknown): undefined {
  if (!goneCodes.includes(systemCode(error))) throw error;
}

/** Returns the result of `act`, or undefined if the thing that it works on is gone. */
export function unlessGone<Value>(act: () => Value): Value | undefined {
  try {
    return act();
  } catch (error) {
    return ifGone(error);
  }
}
