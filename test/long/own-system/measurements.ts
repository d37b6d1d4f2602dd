// Reads what a boot has measured into the TPM from the commands in swtpm's log (TPM 2.0 part 3, TPM2_PCR_Extend).
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';

const pcrExtend = 0x182;

/** The firmware records these for every boot option that it tries, also if no server answers. */
const attempts = ['Calling', 'Returning from'].map((verb) =>
  createHash('sha1').update(`${verb} EFI Application from Boot Option`).digest().toString('hex', 0, 8),
);

/** Returns the start of each digest that has extended a PCR, except for the firmware's boot attempts in PCR 4. */
export function measurements(log: string, pcr: number): readonly string[] {
  return [...readFileSync(log, 'utf8').matchAll(/SWTPM_IO_Read: length \d+\n((?:[ 0-9A-F]+\n)+)/g)]
    .map(([, hex = '']) => Buffer.from(hex.replace(/\s/g, ''), 'hex'))
    .filter((command) => command.readUInt32BE(6) === pcrExtend && command.readUInt32BE(10) === pcr)
    .map((command) => {
      // The authorization, the number of digests and the first one's algorithm come before it.
      const digest = 18 + command.readUInt32BE(14) + 6;
      return command.toString('hex', digest, digest + 8);
    })
    .filter((digest) => !attempts.includes(digest));
}
