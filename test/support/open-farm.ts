// For tests whose farm is open, except in the cases that choose otherwise.

/** Adds `sealed: false` to the text of a farm.yaml that does not have the key. */
export function openUnlessStated(text: string): string {
  return /^sealed:/m.test(text) ? text : `sealed: false\n${text}`;
}
