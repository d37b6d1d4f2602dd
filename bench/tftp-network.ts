// Exposes the TFTP tests' lossy network to bench/tftp.mjs.
export { lossyUdp } from '../test/support/lossy-udp.ts';
export { random } from '../test/tftp/network.ts';
