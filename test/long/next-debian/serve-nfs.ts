// Runs on a node, which stands in for a server: starts mountd and nfsd as farm-nfsd.service does.
import { startDaemons } from '../../../src/features/nfsd/daemons.ts';

await startDaemons(['127.0.0.1']);
console.log('serving');
