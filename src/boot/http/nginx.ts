// Generates the configuration for an nginx reverse proxy that serves large image files itself.

import type { Ipv4 } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { compileStrictly } from '../../templating/strict-handlebars.ts';
import { proxyHeader } from './forwarded.ts';
import template from './nginx.conf.hbs' with { type: 'text' };

export interface NginxValues {
  /** Name of the farm. */
  readonly name: string;
  /** Listen addresses, and the port advertised to nodes. */
  readonly addresses: readonly Ipv4[];
  readonly port: number;
  /** The farm's networks, such as `10.11.0.0/24`, to which nginx itself sends files. */
  readonly subnets: readonly string[];
  /** Absolute paths of the certificate and its key, and the port of HTTPS. */
  readonly tls?: { readonly certificate: string; readonly key: string; readonly port: number } | undefined;
  /** farm's HTTP port on the loopback interface. */
  readonly backend: number;
  /** Authenticates nginx to farm; see `originOf`. */
  readonly secret: string;
  /** Absolute path of the directory that has `images/`. */
  readonly directory: string;
}

/**
 * Generates a file for nginx's `http` block, such as /etc/nginx/conf.d/farm.conf. Requires nginx 1.18 or later with the
 * standard modules. The output contains the secret. Throws `nginx.path` for a path that cannot be quoted.
 */
export function nginxConfiguration(values: NginxValues): string {
  const { name, tls, secret, directory } = values;
  return compileStrictly(template)({
    ...values,
    id: `farm_${name.replace(/[^A-Za-z0-9]/g, '_')}`,
    tls: tls && { port: tls.port, certificate: quoted(tls.certificate), key: quoted(tls.key) },
    proxyHeader,
    secret: quoted(secret),
    directory: quoted(directory),
  });
}

/** Quotes a value. nginx cannot escape a dollar sign where variables are allowed. */
function quoted(text: string): string {
  if (/[$\p{Cc}]/u.test(text)) {
    throw new FarmError(
      'nginx.path',
      `the path ${JSON.stringify(text)} cannot be used in an nginx configuration`,
      'use a path without dollar signs and control characters',
    );
  }
  return `"${text.replace(/["\\]/g, '\\$&')}"`;
}
