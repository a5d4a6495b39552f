#pragma once

#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "apps/hive-worker/input_state.hpp"
#include "base/external_inputs.hpp"
#include "base/result.hpp"

/// Reads external inputs, and compares them with their fingerprints.
namespace hive::apps {

enum class input_change : std::uint8_t {
  none,
  possible,  // the data may be the same: only its place or change time differs, or it cannot be compared
  grown,     // a folder has gained files
  certain,
};

/// Reads only the metadata, and of several inputs at a time, because each may wait for a server.
std::vector<result<input_state>> read_states(const std::vector<external_input>& inputs, const std::stop_token& stop);

/// The same with the content that counts, and with the sidecars of files. Sets `asked_delay` if there are URLs.
std::vector<result<input_state>> read_whole_states(const std::vector<external_input>& inputs,
                                                   const std::stop_token& stop,
                                                   std::chrono::seconds* asked_delay = nullptr);

std::string fingerprint_of(const input_state& state);

/// The stamp of a path that counts by its content. It changes whenever the fingerprint may.
std::string content_stamp_of(const input_state& state);

/// A step's check trusts this stamp instead of reading an input's content again, so it covers the change time.
std::string stamp_of(const external_input& input, const input_state& state);

std::string data_stamp_of(const std::string& data);

bool has_only_grown(const external_input& input, const input_state& state);

/// Compares an input with its fingerprint. `state` has the content if that counts.
input_change find_change(const external_input& input, const input_state& state);

}  // namespace hive::apps
