// Finds missing programs for `farm doctor` and suggests the install command.
import { FarmError } from '../../base/errors.ts';
import { koffi } from '../../base/installed/koffi.ts';
import { canBuildImages, installCommand } from '../../base/installed/packages.ts';
import { isInstalled } from '../../base/processes.ts';
import type { Finding } from '../finding.ts';

/** Programs required by docs/getting-started/installation.md, with their Debian packages. */
const serverPrograms: Readonly<Record<string, string>> = {
  mmdebstrap: 'mmdebstrap',
  mksquashfs: 'squashfs-tools',
  xz: 'xz-utils',
  zstd: 'zstd',
  ip: 'iproute2',
  ssh: 'openssh-client',
};

export const missingDeputyFinding: Finding = {
  check: 'farm-deputy',
  state: 'warn',
  message: 'farm-deputy was not compiled when farm was installed, so only self-contained mosrun jobs migrate',
  hint: `run ${installCommand('gcc', 'libc6-dev', 'libsodium-dev')}, and install farm again`,
};

export const missingCriuLibraryFinding: Finding = {
  check: 'farm-criu.so',
  state: 'warn',
  message:
    'farm-criu.so was not compiled when farm was installed, so on Linux 6.16 and later, a job with an IP socket ' +
    'needs CRIU 4.2 for its checkpoints and self-contained moves',
  hint: `run ${installCommand('gcc', 'libc6-dev')}, and install farm again`,
};

export const missingPackFinding: Finding = {
  check: 'farm-pack',
  state: 'warn',
  message:
    'farm-pack was not compiled when farm was installed, so new images have no ' +
    'boot pack and nodes cannot download boot files from each other',
  hint: `run ${installCommand('gcc', 'libc6-dev', 'libsodium-dev', 'libzstd-dev')}, install farm again, and build the images again`,
};

/** Without the module, the server cannot answer DHCP, and nodes cannot create files in shared paths. */
export function nativeModuleFindings(): readonly Finding[] {
  try {
    koffi();
    return [];
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return [{ check: 'native module', state: 'bad', message: error.message, hint: error.hint }];
  }
}

function missingPrograms(has: (program: string) => boolean): readonly (readonly [program: string, from: string])[] {
  return Object.entries(serverPrograms).filter(
    ([program]) => !has(program) && (program !== 'mmdebstrap' || canBuildImages()),
  );
}

export function missingServerPackages(): readonly string[] {
  return missingPrograms(isInstalled).map(([, from]) => from);
}

export function programFinding(has: (program: string) => boolean = isInstalled): Finding {
  const missing = missingPrograms(has);
  if (missing.length === 0) return { check: 'programs', state: 'ok', message: 'installed' };
  const message = `these programs are not installed: ${missing.map(([program]) => program).join(', ')}`;
  return {
    check: 'programs',
    state: 'warn',
    message,
    hint: installCommand(...missing.map(([, from]) => from)),
  };
}

export function noBootPackFinding(image: string): Finding {
  return {
    check: `image ${image}`,
    state: 'warn',
    message: 'the image has no boot pack, so its nodes boot more slowly and cannot download boot files from each other',
    hint: `as root, run: farm image update ${image}`,
  };
}
