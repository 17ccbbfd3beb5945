/** Runs before each test file. The modules that it imports run once in each worker. */
import { afterAll } from 'vitest'
import { removeFoldersOfFile } from './folders.js'
import './quiet-warnings.js'

// The first hook of the file, and therefore the last to run.
afterAll(removeFoldersOfFile)
