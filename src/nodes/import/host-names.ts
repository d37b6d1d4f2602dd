// Tells a listed machine's name from its domain. A dot may also belong to the name, as in R1.12-PC03.

/** The words that are a whole domain in private networks. Any other single word is taken for a part of the name. */
const privateDomain =
  /^(?:lan|loc|local|localdomain|home|intern|internal|intranet|private|corp|domain|test|example|cluster|hpc|lab|school)$/i;

/** A domain's labels begin with a letter, and the last has only letters. */
export function splitDomain(text: string): { readonly name: string; readonly domain: string | undefined } {
  const labels = text.replace(/\.$/, '').split('.');
  const start = Math.max(1, labels.findLastIndex((label) => !/^\p{L}[\p{L}\d_-]*$/u.test(label)) + 1);
  const domain = labels.slice(start).join('.');
  return privateDomain.test(domain) || /\.\p{L}{2,}$/u.test(domain)
    ? { name: labels.slice(0, start).join('.'), domain }
    : { name: labels.join('.'), domain: undefined };
}

/** Converts `N1_a.lab.example` to `N1-a`, and `R1.12-PC03` to `R1-12-PC03`. */
export function hostName(text: string): string {
  return splitDomain(text).name.replace(/[_.]/g, '-');
}
