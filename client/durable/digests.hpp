#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "hive/v1/journal.pb.h"

/// Digests of a call's arguments, by which a replay finds the call's entry. Journals store them, so their values must
/// never change.
namespace hive::durable {

/// Identifies a child's arguments: its payload and items, the payloads of a plan's steps, or a definition's arguments.
/// Task options do not count. Nor do white space, escapes and the order of keys in JSON.
std::string fingerprint_of(const v1::JournalRecord::Call& call);

/// The same for the arguments of a step, as JSON. A step without any, such as a closure, has an empty fingerprint.
std::string fingerprint_of(std::string_view arguments);

/// The 32 characters that the journal stores. `earlier` counts the earlier calls with the same kind, name and
/// fingerprint.
std::string digest_of(const std::string& fingerprint, std::uint32_t earlier);

}  // namespace hive::durable
