#pragma once

#include <string>
#include <string_view>

/// The arguments of a step, as the journal stores them for people to read: small, and without secrets.
namespace hive::durable {

/// Copies a JSON list of arguments into at most 1 KiB, by cutting long texts, long lists and deep levels. Masks the
/// members that are named as a secret, and the value after a word that names one, as in a header's pair. A text
/// outside any object has no name to judge it by, so only its length is shown.
std::string shown_arguments(std::string_view arguments);

/// Compares two results of shown_arguments() for a message, as in " (recorded: [900]; now: [1000])".
std::string describe_difference(const std::string& recorded, const std::string& now);

}  // namespace hive::durable
