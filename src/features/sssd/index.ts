// Users from LDAP or Active Directory, through SSSD on the nodes, or on the server of a sealed farm (docs/nodes/ldap.md).
import type { Feature } from '../../feature.ts';

export const sssd: Feature = {
  settings: async () => (await import('./settings.ts')).settings,
  commands: {
    sssd: {
      group: 'UNLISTED',
      summary: "run a sealed farm's SSSD",
      load: async () => (await import('./commands/sssd.ts')).sssdCommand,
    },
  },
  extensions: {
    serve: async () => (command) =>
      command.option('--no-sssd', "do not start a sealed farm's SSSD; run farm sssd serve separately"),
  },
  doctor: async () => (await import('./doctor.ts')).doctor,
  imageSubjects: async () => (await import('./image-row.ts')).imageSubjects,
  server: async () => (await import('./server.ts')).server,
  units: async () => (await import('./units.ts')).units,
};
