#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace hive::command_line {

/// What is wrong with the arguments before anybody looks at their meaning: one is not UTF-8, or "--name=" has no value,
/// so that the parser would take the next word for it. Empty if nothing is.
std::string find_bad_argument(int count, const char* const* arguments);

/// Refuses, for every option and argument of the command and of those below it, what a person cannot have meant: an
/// empty value (of a variable that is not set, mostly) except for those of `may_be_empty` ("--title", or the name of an
/// argument), and for numbers all but decimal ones that fit (the parser takes -1 for the largest number, 010 for 8, and
/// nan for a number). Call when all are added.
void refuse_nonsense(CLI::App& command, const std::vector<std::string>& may_be_empty);

/// Names the first word that is no command where one is expected, or no option of the command, and the nearest that
/// there is; empty if there is no such word.
std::string describe_unknown_word(const CLI::App& root, const std::vector<std::string>& words);

}  // namespace hive::command_line
