// Checks for `farm doctor` that a desktop's image can lock and end forgotten sessions.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Finding } from '../../doctor/finding.ts';
import type { DoctorContext } from '../../feature.ts';
import { currentRoot, imagesOf } from '../../overlays/file-owners.ts';

/** Each Debian package, with a file by which it is recognized. */
const needs = {
  lightdm: 'usr/sbin/lightdm',
  'xfce4-screensaver': 'usr/bin/xfce4-screensaver',
  'xss-lock': 'usr/bin/xss-lock',
  'x11-utils': 'usr/bin/xprop',
  xprintidle: 'usr/bin/xprintidle',
  'libnotify-bin': 'usr/bin/notify-send',
};

/** Checks the desktops whose nodes have one of the keys, and those with Xfce's lock, which lock by default. */
export function doctor({ farm }: Pick<DoctorContext, 'farm'>): readonly Finding[] {
  const withKeys = imagesOf(
    farm.nodes.filter(({ profile }) => Number.isFinite(profile.logOutAfterMinutes ?? profile.lockAfterMinutes)),
  );
  return imagesOf(farm.nodes).flatMap((image) => {
    const has = (path: string): boolean => existsSync(join(currentRoot(farm.directory, image), path));
    if (!has(withKeys.includes(image) ? 'etc/X11/Xsession.d' : needs['xfce4-screensaver'])) return [];
    const missing = Object.entries(needs).flatMap(([name, path]) => (has(path) ? [] : name));
    if (missing.length === 0) return [];
    return {
      check: 'desktop',
      state: 'warn',
      message: `image ${image} lacks ${missing.join(', ')}, so a forgotten session may stay open`,
      hint: 'build the image again if it is made from classroom, and otherwise add them to it (farm docs nodes/desktop#forgotten-sessions)',
    };
  });
}
