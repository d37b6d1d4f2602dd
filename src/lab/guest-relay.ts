// Runs beside a server in a virtual machine, and connects the host's commands to its control socket.
// Arguments: the serial port, and the socket.
import { createReadStream, createWriteStream, openSync } from 'node:fs';
import { connect } from 'node:net';
import { Relay } from './relay.ts';

const [port = '', socket = ''] = process.argv.slice(2);
const fd = openSync(port, 'r+'); // the port can be opened only once
new Relay(createReadStream(port, { fd }), createWriteStream(port, { fd }), () => connect(socket));
