// The agent's entry point when run without a startup snapshot.
import { runAgentProgram } from './program.ts';

runAgentProgram();
