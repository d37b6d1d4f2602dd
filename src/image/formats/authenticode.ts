// Tells whether a shim has the certificate of a kernel or GRUB, from the names in their signatures (PE format, "The
// Attribute Certificate Table"). It verifies nothing; that is left to shim.

/** The DER of the object identifier commonName. */
const commonName = Buffer.from('0603550403', 'hex');
const pe32Plus = 0x20b;
/** Offsets from the PE signature. */
const offsets = { magic: 24, certificateTable: 24 + 112 + 4 * 8 } as const;

/** Returns the common names of the signers and their issuers, in DER; none for an unsigned file. */
function signerNames(file: Buffer): Buffer[] {
  const header = file.length < 64 ? file.length : file.readUInt32LE(0x3c);
  const entry = header + offsets.certificateTable;
  if (entry + 8 > file.length || file.toString('latin1', header, header + 4) !== 'PE\0\0') return [];
  if (file.readUInt16LE(header + offsets.magic) !== pe32Plus) return [];
  const table = file.subarray(file.readUInt32LE(entry)).subarray(0, file.readUInt32LE(entry + 4));
  const names: Buffer[] = [];
  for (let at = table.indexOf(commonName); at >= 0; at = table.indexOf(commonName, at + 1)) {
    // A tag and one byte of length precede the text.
    const text = at + commonName.length + 2;
    names.push(table.subarray(at, text + (table[text - 1] ?? 0)));
  }
  return names;
}

/** Returns true if a signature of the file has a certificate of that common name, or one that is issued by it. */
export function namesSigner(file: Buffer, name: string): boolean {
  return signerNames(file).some((each) => each.toString('latin1', commonName.length + 2) === name);
}

export function shimTrusts(shim: Buffer, signed: Buffer): boolean {
  return signerNames(signed).some((name) => shim.includes(name));
}
