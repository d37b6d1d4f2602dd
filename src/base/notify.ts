// Reports readiness to systemd (sd_notify(3), `Type=notify`). Runs systemd-notify(1), because Node.js has no AF_UNIX
// datagram sockets.
import { run } from './processes.ts';

/**
 * Sends `READY=1` with `status`, which `systemctl status` shows. Does nothing where no service manager listens. Throws
 * `FarmError` `program.*`, because systemd would wait for the start in vain.
 */
export async function notifyReady(environment: NodeJS.ProcessEnv, status: string): Promise<void> {
  if (environment['NOTIFY_SOCKET'] === undefined) return;
  await run('systemd-notify', ['--ready', `--status=${status}`], { env: environment });
}
