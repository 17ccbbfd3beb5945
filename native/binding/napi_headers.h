// Includes node-addon-api with conversion warnings suppressed.
#pragma once

#if defined(__GNUC__)
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#endif

#include <napi.h>

#if defined(__GNUC__)
#pragma GCC diagnostic pop
#endif
