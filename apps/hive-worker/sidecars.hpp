#pragma once

#include <filesystem>
#include <stop_token>
#include <string>
#include <vector>

#include "base/external_inputs.hpp"

namespace hive::apps {

/// The path without its extension, which includes a compression suffix: `ref` for both `ref.fa` and `ref.fa.gz`.
std::filesystem::path sidecar_stem(std::filesystem::path file);

/// For each input, a text that changes with its sidecar files; empty if it has none. Tools find these beside a file
/// without being told: `ref.fa.fai` extends the name of `ref.fa`, and `ref.dict` its stem. A file that is an input
/// itself, or that extends an input's whole name, belongs to no stem. Lists each folder once.
std::vector<std::string> read_sidecars(const std::vector<external_input>& inputs, const std::stop_token& stop);

}  // namespace hive::apps
