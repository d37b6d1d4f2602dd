// Reads what an iPXE script would boot.

export interface Menu {
  readonly kernel: URL;
  readonly initramfs: URL;
  /** The kernel arguments of the form NAME=VALUE. */
  readonly args: ReadonlyMap<string, string>;
}

export function parseMenu(script: string, url: URL): Menu {
  const [, kernel, args = ''] = /^kernel (\S+) (.*?)(?: \|\|.*)?$/m.exec(script) ?? [];
  const [, initramfs] = /^initrd (?:--name \S+ )?(\S+)/m.exec(script) ?? [];
  if (kernel === undefined || initramfs === undefined) throw new Error('the menu boots no kernel');
  return {
    kernel: new URL(kernel, url),
    initramfs: new URL(initramfs, url),
    args: new Map([...args.matchAll(/([^\s=]+)=(\S*)/g)].map(([, name = '', value = '']) => [name, value])),
  };
}

/** Returns the URL of a path on farm's server; undefined if the menu is not farm's. */
export function farmUrl({ args }: Menu, path: string | undefined): URL | undefined {
  const server = args.get('farm.server');
  return server === undefined || path === undefined ? undefined : new URL(path, `http://${server}`);
}

export function packUrl(menu: Menu): URL | undefined {
  return farmUrl(menu, menu.args.get('farm.pack'));
}
