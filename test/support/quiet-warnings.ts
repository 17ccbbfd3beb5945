/** Stops Node.js from printing the warnings that tests provoke. Listeners that a test adds still receive them. */
for (const print of process.listeners('warning')) {
  process.off('warning', print)
  process.on('warning', (warning) => {
    if (warning.name !== 'SkeinWarning') print(warning)
  })
}
