// Renders the templates of a feature for one node.
import { readFileSync } from 'node:fs';
import { builtinOverlays } from '../../src/cli/package.ts';
import { parseFarm } from '../../src/config/config.ts';
import { templateValues } from '../../src/overlays/values.ts';
import { renderOverlay } from '../../src/templating/render.ts';
import { readOverlaySources } from '../../src/templating/sources.ts';

interface NodeFile {
  readonly path: string;
  readonly text: string;
  readonly mode: number;
  readonly isPrepended: boolean;
}

/** `config` is the text of farm.yaml. The paths have no tags. */
export function featureFiles(feature: string, config: string, node: string): readonly NodeFile[] {
  const sources = readOverlaySources(builtinOverlays.filter((overlay) => overlay.endsWith(`/${feature}/templates`)));
  const values = templateValues(parseFarm(config, '/srv/lab'), Buffer.alloc(32), '');
  return renderOverlay(sources, values).flatMap(({ path: tagged, body, mode, isPrepended = false }) => {
    const path = tagged.replace(`$$HOST=${node}$$`, '');
    if (path.includes('$$') || body.kind === 'symlink') return [];
    const text = body.kind === 'bytes' ? body.bytes.toString() : readFileSync(body.path, 'utf8');
    return [{ path, text, mode, isPrepended }];
  });
}
