// Reads and checks the documents of a container image: OCI image-spec 1.1, Docker's schema 2, `docker save`.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { digestPattern } from './digest.ts';

/** The distribution spec lets registries reject larger manifests, and configurations are no larger. */
export const maxDocumentBytes = 4 << 20;

/** The most layers of an image. Docker allows 127. */
const maxLayers = 1024;
const maxManifests = 4096;
/** Compressed size; far more than a netbooted machine can use. */
const maxBlobBytes = 512 * 1e9;

const digest = z.string().regex(digestPattern);
const platform = z.object({ os: z.string(), architecture: z.string(), variant: z.string().optional() });

const descriptor = z.object({
  mediaType: z.string().max(255),
  digest,
  size: z.number().int().nonnegative().max(maxBlobBytes),
  annotations: z.record(z.string(), z.string()).optional(),
  platform: platform.optional(),
});

/** A reference to a blob, with its media type. */
export type Descriptor = z.infer<typeof descriptor>;
export type Platform = z.infer<typeof platform>;

const index = z.object({ schemaVersion: z.literal(2), manifests: z.array(descriptor).max(maxManifests) });
const manifest = z.object({
  schemaVersion: z.literal(2),
  config: descriptor,
  layers: z.array(descriptor).max(maxLayers),
});
const config = z.object({
  os: z.string(),
  architecture: z.string(),
  variant: z.string().optional(),
  rootfs: z.object({ type: z.literal('layers'), diff_ids: z.array(digest).max(maxLayers) }),
});
const saved = z.array(
  z.object({ Config: z.string(), RepoTags: z.array(z.string()).nullish(), Layers: z.array(z.string()).max(maxLayers) }),
);

export type Index = z.infer<typeof index>;
export type Manifest = z.infer<typeof manifest>;
export type Config = z.infer<typeof config>;
export type SavedImages = z.infer<typeof saved>;

/** Media types for the Accept header. */
export const indexTypes: readonly string[] = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
];
export const manifestTypes: readonly string[] = [
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
];

const configTypes: readonly string[] = [
  'application/vnd.oci.image.config.v1+json',
  'application/vnd.docker.container.image.v1+json',
];
/** Layer media types. Their compression suffix is often wrong, so we detect it from the content. */
const layerType =
  /^application\/vnd\.(oci\.image\.layer\.(nondistributable\.)?v1\.tar(\+(gzip|zstd))?|docker\.image\.rootfs\.(foreign\.)?diff\.tar(\.(gzip|zstd))?)$/;

/**
 * Distinguishes index from manifest by its fields, since registries' media types are unreliable. Throws `FarmError`
 * `image.oci`.
 */
export function readManifest(
  bytes: Buffer,
  what: string,
): { readonly kind: 'index'; readonly index: Index } | { readonly kind: 'manifest'; readonly manifest: Manifest } {
  const value = json(bytes, what);
  const fields = typeof value === 'object' && value !== null ? value : {};
  if ('schemaVersion' in fields && fields.schemaVersion === 1) {
    throw new FarmError(
      'image.oci',
      `${what} uses Docker's obsolete schema 1`,
      'push the image again with a current docker, podman or skopeo',
    );
  }
  if ('manifests' in fields && 'layers' in fields)
    throw new FarmError('image.oci', `${what} is an index and a manifest at once`);
  if ('manifests' in fields) return { kind: 'index', index: validate(index, value, what) };
  const read = validate(manifest, value, what);
  if (!configTypes.includes(read.config.mediaType)) {
    throw new FarmError(
      'image.oci',
      `${what} is not a container image: its configuration is ${JSON.stringify(read.config.mediaType)}`,
      'name the image of a root file system',
    );
  }
  const unsupported = read.layers.find(({ mediaType }) => !layerType.test(mediaType));
  if (unsupported !== undefined)
    throw new FarmError(
      'image.oci',
      `${what} has a layer of type ${JSON.stringify(unsupported.mediaType)}, which farm does not support`,
    );
  return { kind: 'manifest', manifest: read };
}

/** Reads an index. Throws `FarmError` `image.oci`. */
export function readIndex(bytes: Buffer, what: string): Index {
  return validate(index, json(bytes, what), what);
}

/** Reads a configuration. Throws `FarmError` `image.oci`. */
export function readConfig(bytes: Buffer, what: string): Config {
  return validate(config, json(bytes, what), what);
}

/** Reads the `manifest.json` of a `docker save`. Throws `FarmError` `image.oci`. */
export function readSaved(bytes: Buffer, what: string): SavedImages {
  return validate(saved, json(bytes, what), what);
}

function json(bytes: Buffer, what: string): unknown {
  try {
    // biome-ignore lint/plugin/jsonParse: the caller applies a schema
    return JSON.parse(bytes.toString());
  } catch (error) {
    throw new FarmError('image.oci', `${what} is not valid JSON`, undefined, error);
  }
}

function validate<T>(schema: z.ZodType<T>, value: unknown, what: string): T {
  const { success, data, error } = schema.safeParse(value);
  if (success) return data;
  const [issue] = error.issues;
  const where = issue === undefined || issue.path.length === 0 ? '' : `${issue.path.join('.')}: `;
  throw new FarmError(
    'image.oci',
    `${what} does not follow the OCI image specification: ${where}${issue?.message ?? 'wrong'}`,
  );
}
