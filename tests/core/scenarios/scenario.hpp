#pragma once

#include <string>

namespace hive::core {

/// Plays a scenario: a text of commands, one a line, each with what came of it below. Answers the same text with what
/// comes of it now. The rules have the newest level, and every plan gets the plan flags.
///
///   # a comment, kept as it is
///   > create_task { spec { type: "render" } }     the command in protobuf's text format; ids are counted from 1
///   > after 500                                   so many milliseconds later
///
/// std::runtime_error names a line that cannot be read.
std::string play_scenario(const std::string& text);

}  // namespace hive::core
