// The number of this release. It is no compiler flag, so that a new number compiles only the files that use it.
#pragma once

#define HQL_VERSION "0.6.0"
