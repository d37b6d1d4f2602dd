// Reports readiness to systemd (sd_notify(3), `Type=notify`). Runs systemd-notify(1), because Node.js has no AF_UNIX
// datagram sockets.
import { run } from './processes.ts';

/**
 * Sends `READY=1` and the text for `systemctl status`. Does nothing without NOTIFY_SOCKET. Throws `FarmError`
 * `program.*` on failure, since systemd would otherwise keep waiting.
 */
export async function notifyReady(environment: NodeJS.ProcessEnv, status: string): Promise<void> {
  if (environment['NOTIFY_SOCKET'] === undefined) return;
  await run('systemd-notify', ['--ready', `--status=${status}`], { env: environment });
}
