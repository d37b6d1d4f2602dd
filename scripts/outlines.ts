// Prints the outlines of all commands as JSON. The build saves them as dist/cli/outlines.json, for help and completion.
// It takes the JSON Schemas from here too, because they need the same features loaded.
import { loadCommands } from '../src/cli/commands.ts';
import { outlineOf } from '../src/cli/help/outline.ts';
import { useFeatures } from '../src/config/features.ts';
import * as featureList from '../src/features/index.ts';
import { checkFeatures } from './check-features.ts';
import { jsonSchemas } from './json-schemas.ts';

const features = Object.values(featureList);
useFeatures(features);
await checkFeatures(Object.keys(featureList));

const outlines = (await loadCommands(features)).map(outlineOf);
console.log(JSON.stringify({ outlines, schemas: jsonSchemas() }));
