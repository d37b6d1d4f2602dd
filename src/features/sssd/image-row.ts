// The row `SSSD` in the table of `farm image import`.
import type { Farm } from '../../config/farm.ts';
import { installHint } from '../../image/distros/install-hint.ts';
import type { Subject } from '../../image/distros/report.ts';
import type { RootView } from '../../image/distros/root-view.ts';
import { effectiveConfiguration, hasProgram, isEnabled, pamFiles, unitSetting } from '../../image/distros/traits.ts';
import { packages, runsOnNodes } from './settings.ts';
import trialScript from './trial.sh' with { type: 'text' };

export function imageSubjects(farm: Farm): readonly Subject[] {
  return runsOnNodes(farm) ? [subject] : [];
}

const subject: Subject = {
  name: 'SSSD',
  judge: (image) => {
    const no = (detail: string, hint: string) => ({ works: 'no', detail, hint }) as const;
    const inImage = (command: string): string => `farm image exec ${image.name} -- ${command}`;
    if (!hasProgram(image.root, 'sssd')) return no('the root has no sssd', installHint(image, ...packages));
    if (!isEnabled(image.onNodes, 'sssd')) return no('nothing starts it', inImage('systemctl enable sssd'));
    if (isUsedForLogins(image.onNodes)) return { works: 'yes', detail: '' };
    const select = inImage('authselect select sssd --force');
    const hint = hasProgram(image.root, 'authselect') ? select : installHint(image, ...packages);
    return no('NSS or PAM does not ask it', hint);
  },
  check: ({ onNodes }) => ({
    script: trialScript,
    args: [unitSetting(onNodes, 'sssd.service', 'User') || 'root'],
    hint: 'correct overlays/root/etc/sssd/sssd.conf (farm docs nodes/ldap)',
  }),
};

function isUsedForLogins(root: RootView): boolean {
  const textOf = (path: string): string => root.text(effectiveConfiguration(root, path) ?? path) ?? '';
  return (
    /^\s*passwd:[^#\n]*\bsss\b/m.test(textOf('etc/nsswitch.conf')) &&
    pamFiles(root, 'auth').some((path) => /^\s*-?auth\s[^#\n]*\bpam_sss\.so/m.test(textOf(path)))
  );
}
