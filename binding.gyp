# Builds the addon: `node-gyp rebuild`, or incrementally with `npm run build:native`.
#
# This file stays out of the tarball, because pnpm and yarn compile every package that contains one. The
# targets are therefore in native/skein.gypi, which ships so that an installed package can still be compiled.
{
  'includes': ['native/skein.gypi'],
}
