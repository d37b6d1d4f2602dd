// Paths of the files in a lab directory: plan, pid file and logs.
import { join } from 'node:path';

/** The plan that `startLab` has written. */
export function planFile(directory: string): string {
  return join(directory, 'lab.json');
}

/** Pid and start time of the lab's first process. */
export function processFile(directory: string): string {
  return join(directory, 'pid.json');
}

/** Logs machine starts and stops, and QEMU's stderr. */
export function labLog(directory: string): string {
  return join(directory, 'lab.log');
}

/** The output of `farm serve`: JSON lines. */
export function serveLog(directory: string): string {
  return join(directory, 'serve.log');
}

/** Everything the machine's serial console printed since the lab started. */
export function consoleLog(directory: string, machine: string): string {
  return join(directory, `${machine}.console.log`);
}

/** The machine's writable UEFI variable store. */
export function variablesFile(directory: string, machine: string): string {
  return join(directory, `${machine}.vars.fd`);
}

/** The state of the machine's TPM. It outlasts the lab. */
export function tpmDirectory(directory: string, machine: string): string {
  return join(directory, `${machine}.tpm`);
}

/** The messages of the router's dnsmasq. */
export function routerLog(directory: string): string {
  return join(directory, 'router.log');
}

/** The leases of the router's dnsmasq. */
export function routerLeases(directory: string): string {
  return join(directory, 'router.leases');
}

/** The router's network namespace, for nsenter(1). It is mounted there only inside the lab. */
export function routerNamespace(directory: string): string {
  return join(directory, 'router.netns');
}

/** A saved machine's zstd-compressed memory; absent if it was powered off. */
export function memoryFile(saved: string, machine: string): string {
  return join(saved, `${machine}.memory.zst`);
}

/** The description of a saved lab. */
export function savedFile(saved: string): string {
  return join(saved, 'saved.json');
}
