// Users from LDAP or Active Directory, through SSSD on the nodes (docs/nodes/ldap.md).
import type { Feature } from '../../feature.ts';

export const sssd: Feature = {
  settings: async () => (await import('./settings.ts')).settings,
  doctor: async () => (await import('./doctor.ts')).doctor,
  imageSubjects: async () => (await import('./image-row.ts')).imageSubjects,
  server: async () => (await import('./server.ts')).server,
};
