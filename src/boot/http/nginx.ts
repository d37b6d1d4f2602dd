// Generates the configuration for an nginx reverse proxy that serves large image files itself.
import type { Ipv4 } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { proxyHeader } from './forwarded.ts';

export interface NginxValues {
  /** Name of the farm. */
  readonly name: string;
  /** Listen addresses, and the port advertised to nodes. */
  readonly addresses: readonly Ipv4[];
  readonly port: number;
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
 * Pattern of the large files that nodes fetch: `images/NAME/VERSION/` and one of these names. The rest of an image is
 * not served.
 */
const largeFile =
  '^/images/[a-z0-9][a-z0-9._-]*/[0-9a-f]{12}/(kernel|kernel\\.nbi|initramfs|boot\\.pack|root\\.squashfs|loaders/[A-Za-z0-9_][A-Za-z0-9_.-]*)$';

/**
 * Generates a file for nginx's `http` block, such as /etc/nginx/conf.d/farm.conf. Requires nginx 1.18 or later with the
 * standard modules. The output contains the secret. Throws `nginx.path` for a path that cannot be quoted.
 */
export function nginxConfiguration(values: NginxValues): string {
  const { name, addresses, port, tls, backend, secret, directory } = values;
  const id = `farm_${name.replace(/[^A-Za-z0-9]/g, '_')}`;
  const listens = addresses.flatMap((address) => [
    `listen ${address}:${port};`,
    ...(tls === undefined ? [] : [`listen ${address}:${tls.port} ssl;`]),
  ]);
  const certificate =
    tls === undefined ? [] : [`ssl_certificate ${quoted(tls.certificate)};`, `ssl_certificate_key ${quoted(tls.key)};`];
  const forward = [
    'proxy_http_version 1.1;',
    'proxy_set_header Connection "";',
    'proxy_set_header Host $http_host;',
    'proxy_set_header X-Forwarded-Proto $scheme;',
    // $proxy_add_x_forwarded_for would include untrusted client values.
    'proxy_set_header X-Forwarded-For $remote_addr;',
    `proxy_set_header ${proxyHeader} ${quoted(secret)};`,
  ];
  return `# nginx in front of the farm ${name}, made by: farm nginx
# Regenerate it when addresses, ports or the certificate change. It contains a secret: only root may read it.
# farm itself serves HTTP at 127.0.0.1:${backend} then, and knows nodes by the address that nginx tells it.

limit_conn_zone $binary_remote_addr zone=${id}:10m;

upstream ${id} {
    server 127.0.0.1:${backend};
    keepalive 32;
}

server {
${indented(4, [...listens, ...certificate])}

    server_tokens off;
    gzip off;
    limit_conn ${id} 64;
    client_header_timeout 10s;
    client_body_timeout 30s;
    send_timeout 120s;
    keepalive_timeout 15s;
    reset_timedout_connection on;

    # farm limits bodies itself, and refuses what it does not take.
    client_max_body_size 0;
    proxy_request_buffering off;
    proxy_max_temp_file_size 0;

    # Kernels, initramfs and roots: named by what is in them, so they never change.
    location ~ "${largeFile}" {
        root ${quoted(directory)};
        disable_symlinks on from=$document_root;
        sendfile on;
        tcp_nopush on;
        types { application/efi efi; }
        default_type application/octet-stream;
        try_files $uri @farm;

        # A HEAD request reports the node's boot progress to farm.
        mirror /farm-hears;
        mirror_request_body off;
    }

    location = /farm-hears {
        internal;
        proxy_method HEAD;
        proxy_pass http://${id}$request_uri;
${indented(8, forward)}
    }

    location / {
        proxy_pass http://${id};
        proxy_read_timeout 300s; # the page waits for a job that moves
${indented(8, forward)}
    }

    location @farm {
        proxy_pass http://${id};
${indented(8, forward)}
    }
}
`;
}

function indented(blanks: number, lines: readonly string[]): string {
  return lines.map((line) => `${' '.repeat(blanks)}${line}`).join('\n');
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
