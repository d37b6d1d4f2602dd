// Makes small roots from tables of files, with the layouts of Debian, Rocky Linux and SUSE.
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RootView } from '../../src/image/distros/root-view.ts';
import { RootWriter } from '../../src/image/root/root-writer.ts';

/** A file's content, a symlink, a file with a mode and group, or no file. */
export type Files = Readonly<
  Record<
    string,
    string | Buffer | { readonly link: string } | { readonly mode: number; readonly gid: number } | undefined
  >
>;

export async function writeRoot(files: Files): Promise<{ readonly directory: string; readonly view: RootView }> {
  const build = join(mkdtempSync(join(tmpdir(), 'farm-root-')), 'name/build');
  mkdirSync(build, { recursive: true });
  const directory = join(build, 'root');
  const writer = new RootWriter(directory);
  const metadata = { mode: 0o755, uid: 0, gid: 0, mtime: { seconds: 0, nanoseconds: 0 } };
  writer.addDirectory('.', metadata);
  for (const [path, file] of Object.entries(files)) {
    if (file === undefined) continue;
    writer.addParents(path, metadata.mtime);
    if (typeof file === 'string' || Buffer.isBuffer(file))
      await writer.addFile(path, { ...metadata, mode: 0o644 }, [Buffer.from(file)]);
    else if ('link' in file) writer.addSymlink(path, metadata, file.link);
    else await writer.addFile(path, { ...metadata, ...file }, []);
  }
  return { directory, view: RootView.of(directory, writer.finish()) };
}

export async function viewOf(files: Files): Promise<RootView> {
  return (await writeRoot(files)).view;
}

function emptyFiles(directory: string, names: string): Files {
  return Object.fromEntries(names.split(' ').map((name) => [`${directory}/${name}`, '']));
}

/** The first bytes of a 64-bit program. 62 is x86-64, and 183 arm64. */
export function elfHeader(machine: number): Buffer {
  const header = Buffer.alloc(64);
  header.write('\x7fELF\x02\x01', 'latin1');
  header.writeUInt16LE(machine, 18);
  return header;
}

/** A PE file whose signature names `issuer`. A shim has that name in its own certificate. */
export function signedBy(issuer: string, body = ''): Buffer {
  const head = Buffer.alloc(512);
  head.writeUInt32LE(64, 0x3c);
  head.write('PE', 64);
  head.writeUInt16LE(0x20b, 88);
  head.writeUInt32LE(head.length, 232);
  head.writeUInt32LE(certificateOf(issuer).length, 236);
  return Buffer.concat([head, certificateOf(issuer), Buffer.from(body)]);
}

/** A PE file with these sections. */
export function withSections(sections: Readonly<Record<string, string>>, file: Buffer = signedBy('')): Buffer {
  const head = Buffer.from(file);
  const table = 64 + 24 + 160;
  head.writeUInt16LE(Object.keys(sections).length, 64 + 6);
  head.writeUInt16LE(160, 64 + 20);
  let offset = head.length;
  for (const [index, [name, data]] of Object.entries(sections).entries()) {
    head.write(name, table + 40 * index);
    head.writeUInt32LE(data.length, table + 40 * index + 16);
    head.writeUInt32LE(offset, table + 40 * index + 20);
    offset += data.length;
  }
  return Buffer.concat([head, Buffer.from(Object.values(sections).join(''), 'latin1')]);
}

export function certificateOf(name: string): Buffer {
  return Buffer.concat([Buffer.from('06035504030c', 'hex'), Buffer.of(name.length), Buffer.from(name)]);
}

const perlModules = 'strict warnings Config Cwd Errno Fcntl File/Path IO/Handle IO/Socket/UNIX POSIX Socket';

export function perlIn(directory: string): Files {
  return { 'usr/bin/perl': '', ...emptyFiles(directory, perlModules.replace(/\S+/g, '$&.pm')) };
}

const common: Files = {
  ...Object.fromEntries(['bin', 'sbin', 'lib', 'lib64'].map((name) => [name, { link: `usr/${name}` }])),
  'usr/lib/systemd/systemd': elfHeader(62),
  'usr/sbin/init': { link: '../lib/systemd/systemd' },
  ...emptyFiles('usr/sbin', 'ip mkfs.ext4 modprobe mount.nfs sshd'),
  ...emptyFiles('usr/bin', 'cmp ssh systemd-repart udevadm'),
  'usr/libexec/openssh/ssh-keysign': '',
  'etc/systemd/system/multi-user.target.wants/sshd.service': '',
  'etc/passwd': 'root:x:0:0::/root:/bin/bash\n',
  'etc/pam.d/other': '',
  'etc/ssh/sshd_config': 'Include /etc/ssh/sshd_config.d/*.conf\n',
};

export const debian: Files = {
  ...common,
  ...perlIn('usr/lib/x86_64-linux-gnu/perl-base'),
  ...emptyFiles('usr/bin', 'apt-get node'),
  ...emptyFiles('usr/lib/x86_64-linux-gnu', 'libnss_systemd.so.2 systemd/libsystemd-shared-257.so'),
  ...emptyFiles('usr/lib/systemd', 'systemd-networkd system/systemd-timesyncd.service'),
  ...emptyFiles('etc/pam.d', 'common-auth common-password common-session'),
  'usr/sbin/criu': '',
  'etc/nsswitch.conf': 'passwd: files systemd\ngroup: files systemd\nshadow: files systemd\n',
  'etc/systemd/system/sysinit.target.wants/systemd-timesyncd.service': {
    link: '/usr/lib/systemd/system/systemd-timesyncd.service',
  },
};

export const rocky9: Files = {
  ...common,
  ...emptyFiles('usr/bin', 'dnf nmcli'),
  ...emptyFiles('usr/lib64', 'ld-linux-x86-64.so.2 libnss_systemd.so.2 systemd/libsystemd-shared-252.so'),
  'usr/sbin/NetworkManager': '',
  'etc/authselect/nsswitch.conf':
    'passwd:     files sss systemd\ngroup: files sss systemd\nshadow:     files  # local\n',
  'etc/nsswitch.conf': { link: '/etc/authselect/nsswitch.conf' },
  'etc/authselect/system-auth': 'auth required pam_env.so\n',
  'etc/pam.d/system-auth': { link: '/etc/authselect/system-auth' },
  'etc/pam.d/password-auth': 'auth required pam_faildelay.so\n',
};

export const rocky8: Files = {
  ...rocky9,
  'usr/lib64/systemd/libsystemd-shared-252.so': undefined,
  'usr/bin/systemd-repart': undefined,
  'usr/lib/systemd/libsystemd-shared-239.so': '+PCRE2 default-hierarchy=legacy\0',
  'etc/ssh/sshd_config': 'AuthorizedKeysFile .ssh/authorized_keys\n',
  'etc/selinux/config': '# comment\nSELINUX=enforcing\n',
};

export const suse: Files = {
  ...common,
  ...emptyFiles('usr/lib64', 'libnss_systemd.so.2 systemd/libsystemd-shared-257.7-160000.2.2.so'),
  'usr/bin/zypper': '',
  'usr/etc/nsswitch.conf': 'passwd: compat\ngroup: compat\n',
  'etc/pam.d/common-auth-pc': 'auth required pam_unix.so\n',
  'etc/pam.d/common-auth': { link: 'common-auth-pc' },
  'usr/lib/pam.d/common-password': 'password required pam_unix.so\n',
};

export const runtime: Files = emptyFiles(
  'usr/lib/farm/runtime',
  'ld.so bin/node node/ld.so node/version bin/perl bin/criu',
);

export function slurmIn(plugins: string, version: string): Files {
  return {
    ...emptyFiles('usr', 'sbin/munged sbin/slurmd sbin/slurmctld bin/scontrol bin/srun'),
    [`${plugins}/libslurmfull.so`]: `\x001.2.3\0before 20.11 is refused\0${version}\0`,
  };
}
