/** Runs before each test file. The modules that it imports run once in each worker. */
import fc from 'fast-check'
import { afterAll } from 'vitest'
import { removeFoldersOfFile } from './folders.js'
import { TEST_SEED } from './seed.js'
import './quiet-warnings.js'

fc.configureGlobal({ seed: TEST_SEED })

// The first hook of the file, and therefore the last to run.
afterAll(removeFoldersOfFile)
