// farm nginx: prints the configuration that lets nginx take over the farm's HTTP port.
import { resolve } from 'node:path';
import { Command } from 'commander';
import { replaceFileUnsynced } from '../../base/files/replace-file.ts';
import { openLog } from '../../base/log.ts';
import { proxySecret } from '../../boot/http/forwarded.ts';
import { nginxConfiguration } from '../../boot/http/nginx.ts';
import { loadFarm } from '../../config/config.ts';
import { imagesDirectory } from '../../config/directory.ts';
import { readKey } from '../../config/edit/key-file.ts';
import { cidrText, type Farm } from '../../config/farm.ts';
import { ensureSelfSignedCertificate } from '../../server/own-certificate.ts';
import { farmDirectory, numberArgument } from '../options.ts';
import { firstInaccessible, unprivilegedUser } from '../path-access.ts';

export function nginxCommand(): Command {
  return new Command('nginx')
    .description('generate an nginx configuration that serves large image files and proxies the rest to farm')
    .option('--out <file>', 'write to this file, readable only by its owner')
    .option('--backend <port>', "farm's HTTP port on 127.0.0.1", numberArgument(1, 65_535), 8080)
    .action(async (options: { out?: string; backend: number }, command: Command) => {
      const directory = resolve(farmDirectory(command));
      const farm = loadFarm(directory);
      await ensureSelfSignedCertificate(farm, Date.now(), openLog('pretty', process.stderr));
      const text = configuration(farm, directory, options.backend);
      if (options.out === undefined) {
        process.stdout.write(text);
        return;
      }
      replaceFileUnsynced(options.out, text);
      for (const line of nextSteps(directory, options.out, options.backend)) console.log(line);
    });
}

function configuration(farm: Farm, directory: string, backend: number): string {
  const { name, networks, httpPort, tls } = farm;
  const addresses = [...new Set(networks.filter(({ link }) => link.kind === 'direct').map(({ server }) => server))];
  return nginxConfiguration({
    name,
    addresses,
    subnets: networks.map(({ subnet }) => cidrText(subnet)),
    port: httpPort,
    backend,
    secret: proxySecret(readKey(directory)),
    directory,
    tls,
  });
}

function nextSteps(directory: string, out: string, backend: number): readonly string[] {
  const closed = firstInaccessible(imagesDirectory(directory), unprivilegedUser);
  return [
    ...(closed === undefined
      ? []
      : [`nginx's own user may not enter ${closed}, so farm would have to serve everything: chmod o+x ${closed}`]),
    `${out} is written. It contains a secret: only root may read it.`,
    `next: farm serve --behind-nginx ${backend}, then nginx -t and a reload of nginx`,
  ];
}
