#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"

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

/// The payload of a process whose shell code begins by undoing the two functions above, with `set +eu +o pipefail`.
/// Options that its own command line sets stay on, and a `#!` line stays first.
std::string with_lax_shell(std::string_view payload);

}  // namespace hive::expr
