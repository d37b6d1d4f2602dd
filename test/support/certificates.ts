// scripts/test.mjs removes NODE_EXTRA_CA_CERTS from the tests' environment. npm may need it to reach its registry.

export const registryCertificates: NodeJS.ProcessEnv = {
  NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'] ?? process.env['FARM_TEST_CA_CERTS'],
};
