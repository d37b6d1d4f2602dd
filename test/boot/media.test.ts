// Tests the text files on a boot medium. test/machines/media.test.ts boots from one.
import { expect, it } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { fullImageMediumMenus, mediaFiles, mediaMenu, mediaScript } from '../../src/boot/media.ts';
import { menuRequest } from '../../src/boot/search-order.ts';

it('the script chains to the NIC’s menu on the given server and port', () => {
  const script = mediaScript('lab', ipv4('10.11.0.1'), 8080);
  expect(script.startsWith('#!ipxe\n')).toBe(true);
  const [, path = ''] = /^chain .* http:\/\/10\.11\.0\.1:8080\/(\S+) \|\|$/m.exec(script) ?? [];
  // biome-ignore lint/suspicious/noTemplateCurlyInString: iPXE replaces it
  const asked = path.replace('${netX/mac:hexhyp}', '52-54-00-12-34-56');
  expect(menuRequest(asked)).toEqual({ menu: 'ipxe', of: { by: 'mac', mac: '52:54:00:12:34:56' } });
});

it('the menu starts iPXE with the script, using file names valid on any disc', () => {
  expect(mediaMenu()).toContain(`LINUX /${mediaFiles.ipxe}\n  INITRD /${mediaFiles.script}\n`);
  for (const name of Object.values(mediaFiles)) expect(name).toMatch(/^[a-z]{1,8}\.[a-z]{3}$/);
});

it('a medium accepts typed kernel arguments only with a full image and a console_login profile', () => {
  const medium = {
    server: ipv4('10.11.0.1'),
    httpPort: 80,
    kernelArgs: [],
    version: 'debian-13/0123456789ab',
    root: { sha256: 'ab', bytes: 1 },
  };
  for (const menu of [mediaMenu(), fullImageMediumMenus(medium).syslinux])
    expect(menu).toMatch(/^NOESCAPE 1\nALLOWOPTIONS 0\n/);
  expect(fullImageMediumMenus(medium).grub).toMatch(/^set superusers=""\n/);
  expect(fullImageMediumMenus({ ...medium, consoleLogin: true }).grub).not.toContain('superusers');
  expect(fullImageMediumMenus({ ...medium, consoleLogin: true }).syslinux).toMatch(/^DEFAULT .* farm\.console_login /s);
});
