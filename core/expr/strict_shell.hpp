#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/shell/shell_outline.hpp"

namespace hive::expr {

/// The payload of a process, changed so that its shell code stops at the first failing command, also in a pipe. `sh`
/// becomes `bash`, and the shell gets options; the code stays as it is. A payload without shell code, or one that has
/// been changed already, is returned byte for byte.
///
/// invalid_argument if the payload's shell cannot be made to stop.
result<std::string> with_strict_shell(std::string_view payload);

/// The payload of a process with `set -u` before its shell code, unless the code begins with that already. An option of
/// the shell would also apply to its startup files, which seldom expect it.
std::string with_unset_check(std::string_view payload);

/// Whether the payload of a process has code for a shell.
bool has_shell_code(std::string_view payload);

/// The outline of that code, if there is any. A template counts as a variable of the shell.
shell_outline outline_shell_code(std::string_view payload);

}  // namespace hive::expr
