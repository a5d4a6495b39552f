#pragma once

#include "base/thread_setting.hpp"

namespace hive {

/// Rules level 21 understands text that level 20 refuses or misreads:
///
/// - quote() in a place where only some values can be protected (core/expr/shell/shell_script.hpp);
/// - shells behind more launchers, such as micromamba (core/expr/shell/command_words.hpp);
/// - backslashes and apostrophes of a value in a bash array inside $( );
/// - the units Gi, G and m, and min() in a resource request (base/resources.hpp);
/// - 10.0 for an integer parameter and in range().
///
/// This scope chooses the behavior of level 20 for its thread while it lives. The changes follow the rules level, so
/// plans do not store them as an edition.
using level_20_syntax_scope = thread_setting<struct level_20_syntax_tag, false>;

inline bool has_newer_syntax() { return !level_20_syntax_scope::current(); }

}  // namespace hive
