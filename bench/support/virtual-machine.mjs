// Runs a benchmark in an emulated PC on the kernel of farm's image, for what the host's kernel may lack, such as
// WireGuard. The PC sees the host's files, and its changes stay in its memory.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempDisposableSync, readdirSync, realpathSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { quoted } from '../../src/base/shell.ts';
import { acceleratorOption, labCpuModel } from '../../src/lab/qemu.ts';

/** The modules that mount the host's files. The kernel loads the others from the image when it needs them. */
const rootModules = ['virtio_pci', '9pnet_virtio', '9p', 'overlay'];
/** The port of QEMU's exit device. A value written there ends QEMU with twice that value plus one. */
const exitPort = 0xf4;

/**
 * Starts this program again in the PC, and exits with its status.
 * @param {string} version the directory of an image's version
 * @param {string[]} kernelArgs
 * @returns {never}
 */
export function runInVirtualMachine(version, kernelArgs) {
  const status = boot(realpathSync(version), kernelArgs);
  if (status === null || status % 2 === 0) throw new Error('the virtual machine has ended before the benchmark');
  process.exit(status >> 1);
}

/** Returns QEMU's exit status. @param {string} version @param {string[]} kernelArgs */
function boot(version, kernelArgs) {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'farm-bench-vm-'));
  const options = [
    ['-accel', acceleratorOption('tcg', 2), '-cpu', labCpuModel, '-smp', '2', '-m', '3072'],
    ['-nodefaults', '-display', 'none', '-no-reboot', '-serial', 'stdio'],
    ['-kernel', join(version, 'kernel'), '-initrd', writeInitramfs(scratch.path, join(version, 'root'))],
    ['-append', ['console=ttyS0', 'quiet', 'panic=-1', ...kernelArgs].join(' ')],
    ['-virtfs', 'local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap'],
    ['-device', `isa-debug-exit,iobase=${exitPort}`],
  ];
  const { status, error } = spawnSync('qemu-system-x86_64', options.flat(), {
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  if (error) throw error;
  return status;
}

/** Returns the path of the archive. @param {string} directory @param {string} root */
function writeInitramfs(directory, root) {
  const tree = join(directory, 'tree');
  mkdirSync(tree);
  cpSync('/bin/busybox', join(tree, 'busybox'));
  const modules = join(root, 'usr/lib/modules');
  const [release = ''] = readdirSync(modules);
  const needed = execFileSync('modprobe', ['-d', root, '-S', release, '--show-depends', '--all', ...rootModules]);
  const files = new Set(String(needed).match(/(?<=^insmod )\S+/gm));
  for (const file of files)
    writeFileSync(join(tree, basename(file, '.xz')), execFileSync('xzcat', [file], { maxBuffer: 1e8 }));
  const benchmark = [process.execPath, ...process.argv.slice(1)].map(quoted).join(' ');
  const script = `export PATH=${quoted(process.env['PATH'] ?? '')} FARM_BENCH_INSIDE=1
cd ${quoted(process.cwd())} && ${benchmark}
busybox printf "\\\\$(printf %o $?)" | dd of=/dev/port bs=1 seek=${exitPort} status=none`;
  const init = `#!/busybox sh
set -e
/busybox mkdir -p /bin /host /changes /new && /busybox --install -s /bin
for module in ${[...files].map((file) => basename(file, '.xz')).join(' ')}; do insmod /$module; done
mount -t 9p -o trans=virtio,ro,cache=loose,msize=524288 host /host
mount -t tmpfs tmpfs /changes && mkdir /changes/upper /changes/work
mount -t overlay -o lowerdir=/host,upperdir=/changes/upper,workdir=/changes/work overlay /new
mkdir -p /new/usr/lib/modules && mount -o bind /host${quoted(modules)} /new/usr/lib/modules
mount -t proc proc /new/proc && mount -t sysfs sysfs /new/sys && mount -t devtmpfs dev /new/dev
ln -s /proc/self/fd /new/dev/fd && ln -s fd/0 /new/dev/stdin
mount -t tmpfs tmpfs /new/tmp
exec switch_root /new /bin/sh -c ${quoted(`modprobe tun\n${script}`)}
`;
  writeFileSync(join(tree, 'init'), init, { mode: 0o755 });
  const archive = join(directory, 'initramfs');
  execFileSync('sh', ['-c', 'find . | cpio --quiet -o -H newc > "$0"', archive], { cwd: tree });
  return archive;
}
