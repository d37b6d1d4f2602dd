// A node that offers a file to others and fails them: wrong-peer MODE URL FILE. After two right pieces, `wrong` changes a
// byte of each, `silent` hangs, and `confused` sends a piece that nobody has requested.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { pieceServer } from '../../support/piece-server.ts';

const [mode, url, file = ''] = process.argv.slice(2);
const bytes = readFileSync(file);
let replies = 0;

const server = pieceServer(bytes, (number, piece) => {
  if (++replies <= 2) return { number, piece };
  if (mode === 'silent') return undefined;
  return mode === 'confused' ? { number: 0x7fffffff, piece } : { number, piece: piece.map((byte) => byte ^ 1) };
});
await once(server.listen(614), 'listening');
await once(get(`${url}.peers`), 'response');
console.log(JSON.stringify({ event: 'announced' }));
process.stdin.resume().on('end', () => process.exit());
