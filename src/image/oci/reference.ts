// Parses and formats image references, `[DOMAIN/]PATH[:TAG][@DIGEST]`, following distribution's reference package,
// including Docker Hub short names.
import { FarmError } from '../../base/errors.ts';
import { digestPattern } from './digest.ts';

export interface ImageReference {
  /** E.g. `docker.io`, `localhost:5000`. */
  readonly domain: string;
  /** Path of the image, such as `library/debian`. */
  readonly repository: string;
  readonly tag: string;
  /** Digest of the image; takes precedence over the tag. */
  readonly digest: string | undefined;
}

const tagPattern = /^\w[\w.-]{0,127}$/;
const pathPattern = /^[a-z0-9]+(?:(?:\.|_{1,2}|-+)[a-z0-9]+)*$/;
const label = '(?:[a-zA-Z0-9]|[a-zA-Z0-9][a-zA-Z0-9-]*[a-zA-Z0-9])';
const domainPattern = new RegExp(`^(?:${label}(?:\\.${label})*|\\[[0-9a-fA-F:]+\\])(?::[0-9]{1,5})?$`);
/** Many clients limit host plus repository name to this length (OCI distribution-spec, "Pulling manifests"). */
const maxNameLength = 255;

/**
 * The first component is a domain if it has a dot or port, or is `localhost`; the default is Docker Hub. Throws
 * `FarmError` `image.reference`.
 */
export function parseReference(text: string): ImageReference {
  const [named = '', digest, ...more] = text.split('@');
  const [, name = named, tag] = /^(.*):([^:/]*)$/.exec(named) ?? [];
  const first = name.split('/')[0] ?? '';
  const domain = name.includes('/') && (/[.:]/.test(first) || first === 'localhost') ? first : undefined;
  const path = domain === undefined ? name : name.slice(domain.length + 1);
  const official = domain === undefined || domain === 'docker.io' || domain === 'index.docker.io';
  const repository = official && !path.includes('/') ? `library/${path}` : path;
  const bad =
    more.length > 0 ||
    (digest !== undefined && !digestPattern.test(digest)) ||
    (tag !== undefined && !tagPattern.test(tag)) ||
    !(domain === undefined || domainPattern.test(domain)) ||
    !repository.split('/').every((part) => pathPattern.test(part)) ||
    repository.length > maxNameLength;
  if (bad) {
    throw new FarmError(
      'image.reference',
      `${JSON.stringify(text)} is not a valid container image name`,
      'write it as docker.io/library/debian:13 or SERVER:PORT/NAME@sha256:DIGEST',
    );
  }
  return { domain: official ? 'docker.io' : (domain ?? ''), repository, tag: tag ?? 'latest', digest };
}

/** Writes the whole reference, with the domain. */
export function formatReference({ domain, repository, tag, digest }: ImageReference): string {
  return digest === undefined ? `${domain}/${repository}:${tag}` : `${domain}/${repository}@${digest}`;
}

/** Docker Hub's API host differs from its image domain. */
export function registryHost(domain: string): string {
  return domain === 'docker.io' ? 'registry-1.docker.io' : domain;
}
