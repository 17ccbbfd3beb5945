/** The seed of property tests and virtual clusters that name none. `SKEIN_TEST_SEED` selects other runs. */
export const TEST_SEED = Number(process.env['SKEIN_TEST_SEED'] ?? 1)
