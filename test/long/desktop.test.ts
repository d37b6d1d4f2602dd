// Uses the classroom's desktop as a pupil, a teacher and a guest, in a container and so at the machine's own speed. The
// overlay has the files of docs/nodes/desktop-settings.md. Each test is a step, and leaves a screenshot in
// .farm/desktop-test. What needs devices or the server is in classroom.test.ts.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { quoted } from '../../src/base/shell.ts';
import { documentedCommands } from '../support/documented.ts';
import { provideImage, sharedImages, top } from '../support/farm-under-test.ts';
import { Pc, patiently } from './desktop/pc.ts';

vi.setConfig({ testTimeout: 3 * patiently.timeout });

const scratch = join(top, '.farm/desktop-test');
const password = 'chalk';
const hash = execFileSync('openssl', ['passwd', '-6', password], { encoding: 'utf8' }).trim();
const printer = 'ipp://10.11.0.5:8631/ipp/print';
const config = `name: lab
sealed: false
tls: {}
printer: ${printer}
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { image: classroom, shared: [/home], guest: true, lock_after: 8h } }
nodes: { n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.11 } }
groups: { class-7a: { gid: 70000, class: 7a }, class-8a: { gid: 70001, class: 8a } }
users:
  ann: { uid: 1001, teaches: [7a], password: "${hash}" }
  joe: { uid: 1002, class: 7a, password: "${hash}" }
`;

/** A web proxy that answers each request with a page whose title is its address. */
const proxy = `
import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header('Content-Type', 'text/html')
        self.end_headers()
        self.wfile.write(b'<title>proxied ' + self.path.encode() + b'</title>')
http.server.ThreadingHTTPServer(('10.11.0.8', 3128), Handler).serve_forever()`;

/** The lock screen's button. */
const logOutButton = [545, 440] as const;

let pc: Pc;

const isLocked = (): boolean => pc.run('LANG=C xfce4-screensaver-command --query').includes('is active');
const idleSeconds = (): number => Number(pc.asRoot('xprintidle')) / 1000;

function followSettingsPage(): void {
  copyFileSync(join(top, 'docs/page-dark.png'), join(scratch, 'school.jpg'));
  const page = readFileSync(join(top, 'docs/nodes/desktop-settings.md'), 'utf8');
  for (const { command, output } of documentedCommands(page).filter((each) => !each.command.startsWith('farm '))) {
    if (command.startsWith('cat ')) writeFileSync(join(scratch, command.slice(4)), `${output}\n`);
    else execFileSync('sh', ['-c', command], { cwd: scratch });
  }
}

beforeAll(async () => {
  provideImage('classroom');
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(scratch);
  followSettingsPage();
  pc = new Pc(realpathSync(join(sharedImages, 'classroom/current')), scratch, config);
  await pc.booted();
  pc.asRoot(`for host in 5 8; do ip address add 10.11.0.$host dev lo; done
    install -d -m 0700 -o ann -g ann /home/ann
    install -d -m 0700 -o joe -g joe /home/joe
    for class in class-7a class-8a; do install -d -m 3770 -g $class /home/classes/$class; done
    systemd-run python3 -c ${quoted(proxy)}
    systemd-run ippeveprinter -r off -p 8631 -2 -f application/pdf,image/pwg-raster Laser`);
}, 3_600_000);

afterEach(({ task }) => pc.keepScreen(task.name.replace(/\W+/g, '-').slice(0, 40)));
afterAll(() => pc?.switchOff());

it("links a pupil's class and handouts, and drops the link to last year's class", async () => {
  pc.asRoot(`runuser -u joe -- sh -ec 'cd; mkdir -p Handouts Desk .config/gtk-3.0
    echo XDG_DESKTOP_DIR=\\"\\$HOME/Desk\\" >.config/user-dirs.dirs
    ln -s /home/classes/class-8a Desk/; echo file:///home/classes/class-8a >.config/gtk-3.0/bookmarks'`);
  await pc.logIn('joe', password);
  const bookmarks = () => pc.run('cat .config/gtk-3.0/bookmarks');
  await expect.poll(bookmarks, patiently).toBe('file:///home/classes/class-7a\nfile:///home/joe/Handouts');
  expect(pc.run('LANG=C ls Desk')).toBe('Handouts\nclass-7a');
});

it('has a program for every menu entry and key', () => {
  const entries = "grep -LE '^(NoDisplay|Hidden)=true' /usr/share/applications/*.desktop | xargs sed -n 's/^Exec=//p'";
  const keys =
    "xfconf-query -c xfce4-keyboard-shortcuts -lv -p /commands/default | grep -v ' true$' | sed 's/^[^ ]* *//'";
  const commands = pc.run(`${entries}; ${keys}`);
  const programs = new Set(commands.split('\n').map((command) => command.split(' ')[0]));
  expect(programs.size).toBeGreaterThan(30);
  expect(pc.run(`for name in ${[...programs].join(' ')}; do command -v $name >/dev/null || echo $name; done`)).toBe('');
  expect(commands).not.toMatch(/x11vnc|MailReader/);
});

it.each([
  ['sheet.odt', 'echo A tree. >sheet.txt; libreoffice --convert-to odt sheet.txt', 'libreoffice'],
  ['sheet.pdf', 'libreoffice --convert-to pdf sheet.txt', 'evince'],
  ['sheet.txt', 'true', 'mousepad'],
  ['tree.jpg', 'ffmpeg -f lavfi -i testsrc -frames 1 tree.jpg', 'ristretto'],
  ['song.mp3', 'ffmpeg -f lavfi -i sine=d=60 song.mp3', 'parole'],
  ['film.mp4', 'ffmpeg -f lavfi -i testsrc=s=160x120:r=1:d=900 -f lavfi -i sine=d=900:r=8000 film.mp4', 'parole'],
  ['sheets.7z', '7z a sheets.7z sheet.txt', 'xarchiver'],
])('opens %s', async (file, make, program) => {
  pc.run(make);
  pc.open(`gio open ${file}`);
  await pc.shows(new RegExp(`${program}.*${file.split('.')[0]}`, 'i'));
  pc.asRoot(`wmctrl -xc ${program}`);
  await expect.poll(() => pc.windows(), patiently).not.toMatch(new RegExp(program, 'i'));
});

it('prints from LibreOffice, on A4 and on both sides', async () => {
  await expect.poll(() => pc.run('lpoptions -l 2>&1 || true'), patiently).toContain('DuplexNoTumble');
  pc.run('lpoptions -o PageSize=A4 -o Duplex=DuplexNoTumble; libreoffice -p sheet.odt');
  const job = () => pc.asRoot(`ipptool -tv ${printer}/1 get-job-attributes.test || true`);
  await expect.poll(job, patiently).toMatch(/sides .*= two-sided-long-edge/);
  expect(job()).toContain('x-dimension=21000 y-dimension=29700');
});

it('does not lock while Firefox shows a film, but afterwards', async () => {
  pc.run(`mkdir firefox; echo 'user_pref("media.autoplay.default", 0);' >firefox/user.js
    echo '<title>film</title><video src=film.mp4 autoplay></video>' >film.html`);
  pc.open('firefox --profile firefox film.html');
  await expect.poll(() => pc.run('pactl list short sink-inputs'), patiently).not.toBe('');
  pc.asRoot('echo 1 >/etc/farm/lock-after');
  await expect.poll(() => pc.run('xset q'), patiently).toContain('timeout:  60 ');
  pc.press('shift');
  await expect.poll(idleSeconds, patiently).toBeGreaterThan(75);
  expect(isLocked()).toBe(false);
  pc.asRoot('wmctrl -xc firefox');
  await expect.poll(isLocked, patiently).toBe(true);
});

it('lets the next pupil end a locked session, which leaves nothing behind', async () => {
  pc.open(`sh -c 'trap "" TERM HUP; sleep 1000'`);
  pc.run('mkdir /var/tmp/notes; touch /tmp/notes /var/tmp/notes/a /dev/shm/notes /tmp/farm-containers/1002/image');
  pc.asRoot('mkdir -p /media/joe/STICK; mount -t tmpfs stick /media/joe/STICK');
  const hasEnded = () => {
    if (pc.asRoot('pgrep -x xfce4-session || true') === '') return true;
    pc.click(logOutButton);
    return false;
  };
  await expect.poll(hasEnded, { ...patiently, interval: 5000 }).toBe(true);
  await pc.showsLoginDialog();
  const left = 'find /tmp /var/tmp /dev/shm -type f -user joe; findmnt -S stick || pgrep -u joe -x sleep || true';
  expect(pc.asRoot(left)).toBe('/tmp/farm-containers/1002/image');
});

it('lets a pupil with a full home log in, and tells her', async () => {
  pc.asRoot(`cp -a /home/joe/.config /tmp/config
    mount -t tmpfs -o size=20m,uid=1002,gid=1002,mode=0700 home /home/joe
    mv /tmp/config /home/joe/.config
    runuser -u joe -- sh -c 'cat /dev/zero >/home/joe/large' || true`);
  await pc.logIn('joe', password);
  await pc.shows(/notifyd/);
});

it('logs an idle session out after hours, but only a minute after its warning', async () => {
  const closedRoom = () => pc.asRoot('/usr/lib/farm/desktop/log-out-forgotten 1');
  await expect.poll(isLocked, patiently).toBe(true);
  await expect.poll(idleSeconds, patiently).toBeGreaterThan(60);
  const warned = Date.now();
  expect(closedRoom()).toBe('');
  await expect.poll(closedRoom, { ...patiently, interval: 10_000 }).toBe('joe');
  expect(Date.now() - warned).toBeGreaterThan(59_000);
  await pc.showsLoginDialog();
  pc.asRoot('echo 480 >/etc/farm/lock-after');
});

it('gives a teacher her page', async () => {
  await pc.logIn('ann', password);
  const entry = () => pc.run('grep -hs Exec "$(xdg-user-dir DESKTOP)"/*.desktop || true');
  await expect.poll(entry, patiently).toBe('Exec=xdg-open https://10.11.0.1:443/');
  pc.keepScreen('teacher');
  await pc.logOut();
});

it("gives a guest the printer's options, and the school's home page, proxy and filter", async () => {
  await pc.logInAsGuest();
  expect(pc.run('lpoptions -l')).toContain('DuplexNoTumble');
  expect(pc.run('gio mount --list')).not.toContain('guest-');
  pc.open('firefox');
  await pc.shows(/proxied http:\/\/www\.example\.org\//);
  pc.open('firefox http://www.example.com/');
  await expect.poll(() => pc.windows(), patiently).toMatch(/firefox(?!.*proxied).* — /i);
  expect(pc.asRoot('journalctl --grep "GET http://www.example"')).not.toContain('example.com');
});
