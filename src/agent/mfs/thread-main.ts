// Entry point of the files thread. It has a bundle of its own, which starts faster than the agent's.
import { loadKoffiFromCopyIn } from '../../base/installed/koffi.ts';
import { serveFilesThread } from './files-thread.ts';

loadKoffiFromCopyIn('/run/farm-agent');
serveFilesThread();
