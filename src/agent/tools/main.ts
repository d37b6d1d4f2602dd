// The tools' entry point when run without a startup snapshot.
import { runTool } from './program.ts';

await runTool();
