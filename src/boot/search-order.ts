// Maps the configuration file names that PXELINUX, GRUB and iPXE try to a machine, by GUID, IP or MAC address. See
// SYSLINUX doc/pxelinux.txt "Configuration" and grub_net_search_config_file in GRUB's grub-core/net/net.c.
import { type Ipv4, ipv4FromBytes, type Mac, parseMac } from '../base/addresses.ts';

export type MenuKind = 'ipxe' | 'autoexec' | 'pxelinux' | 'grub' | 'nbi';

/** `client` means the requesting machine. */
export interface MenuRequest {
  readonly menu: MenuKind;
  readonly of:
    | { readonly by: 'name'; readonly name: string }
    | { readonly by: 'mac'; readonly mac: Mac }
    | { readonly by: 'uuid'; readonly uuid: string }
    | { readonly by: 'address'; readonly address: Ipv4 }
    | { readonly by: 'client' };
}

const nodeMenuPattern = /^boot\/([a-z0-9-]+)\.(ipxe|pxelinux|grub|nbi)$/i;
/** Match in any directory, since loaders search the one they were loaded from. */
const pxelinux = /^(?:.*\/)?pxelinux\.cfg\/([\w.-]+)$/;
const grub = /^(?:.*\/)?grub\.cfg(?:-([\w.:-]+))?$/;

/** Parses `path` (no leading slash); undefined if it does not name a menu. */
export function menuRequest(path: string): MenuRequest | undefined {
  const [, name, kind] = nodeMenuPattern.exec(path) ?? [];
  if (name !== undefined && kind !== undefined) {
    const of = machineFromName(name); // boot media know only the MAC
    return { menu: menuKind(kind.toLowerCase()), of: of.by === 'mac' ? of : { by: 'name', name } };
  }
  if (/^(?:.*\/)?autoexec\.ipxe$/.test(path)) return { menu: 'autoexec', of: { by: 'client' } };
  const [, forPxelinux] = pxelinux.exec(path) ?? [];
  if (forPxelinux !== undefined) return { menu: 'pxelinux', of: machineFromName(forPxelinux) };
  const forGrub = grub.exec(path);
  return forGrub === null ? undefined : { menu: 'grub', of: machineFromName(forGrub[1] ?? '') };
}

function menuKind(extension: string): MenuKind {
  return extension === 'pxelinux' || extension === 'grub' || extension === 'nbi' ? extension : 'ipxe';
}

/**
 * Parses a GUID, a hardware type and address, or a hex IPv4 address. Group names such as `default` or an address prefix
 * resolve to the requesting client.
 */
function machineFromName(name: string): MenuRequest['of'] {
  if (/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(name)) return { by: 'uuid', uuid: name.toLowerCase() };
  const macAddress = name.startsWith('01-') ? parseMac(name) : undefined;
  if (macAddress !== undefined) return { by: 'mac', mac: macAddress };
  return /^[0-9a-f]{8}$/i.test(name)
    ? { by: 'address', address: ipv4FromBytes(Buffer.from(name, 'hex')) }
    : { by: 'client' };
}
