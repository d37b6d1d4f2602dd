// A CUPS server in a lab, with one shared queue that prints to a file. It runs from the classroom image, so that the
// host needs no CUPS.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../../src/lab/lab.ts';

export const printerAddress = 'ipp://10.11.0.1/printers/paper';

export interface PrintServer {
  /** Returns the completed jobs as lpstat(1) lists them: id, user, size and date. */
  completedJobs(): Promise<string>;
  /** Returns the text of the document that was printed last. */
  printedText(): Promise<string>;
}

const start = /* sh */ `
set -e
cd "$2"
mkdir upper work root
mount -t overlay -o "lowerdir=$1,upperdir=upper,workdir=work" overlay root
mount --rbind /dev root/dev
printf 'Port 631\\nListen /run/cups/cups.sock\\nBrowsing No\\n<Location />\\nAllow all\\n</Location>\\n' >root/etc/cups/cupsd.conf
echo 'FileDevice Yes' >>root/etc/cups/cups-files.conf
chroot root cupsd </dev/null >/dev/null
chroot root lpadmin -p paper -E -v file:///paper.pdf -m lsb/usr/cupsfilters/Generic-PDF_Printer-PDF.ppd -o printer-is-shared=true
`;

/** `imageRoot` stays unchanged. The server ends with the lab. */
export async function startPrintServer(lab: Lab, imageRoot: string): Promise<PrintServer> {
  const scratch = join(lab.directory, 'print-server');
  mkdirSync(scratch);
  await lab.exec('sh', ['-c', start, 'sh', imageRoot, scratch]);
  const run = async (...command: readonly string[]): Promise<string> =>
    (await lab.exec('chroot', [join(scratch, 'root'), ...command])).toString();
  return {
    completedJobs: () => run('lpstat', '-W', 'completed', '-o'),
    printedText: () => run('pdftotext', '/paper.pdf', '-'),
  };
}
