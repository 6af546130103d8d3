/*
 * analyzer.h - what clang's analyzer cannot see from one file.
 *
 * It would take a failure that err_set() returns for a success, and report all that follows from
 * that. tests/lint.sh puts this header in front of each file; no program is built with it.
 */
#ifndef TESTS_SUPPORT_ANALYZER_H
#define TESTS_SUPPORT_ANALYZER_H

#include "storage/base/err.h"

#define err_set(code, ...)  (err_set(code, __VA_ARGS__), (enum err)(code))
#define err_wrap(code, ...) (err_wrap(code, __VA_ARGS__), (enum err)(code))

#endif
