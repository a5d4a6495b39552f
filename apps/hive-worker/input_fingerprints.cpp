#include "apps/hive-worker/input_fingerprints.hpp"

#include <algorithm>
#include <atomic>
#include <optional>
#include <thread>

#include "apps/hive-worker/path_state.hpp"
#include "apps/hive-worker/sidecars.hpp"
#include "apps/hive-worker/url_state.hpp"
#include "base/file_tree.hpp"
#include "base/hex_text.hpp"

namespace hive::apps {
namespace {

path_request path_request_for(const external_input& input) {
  constexpr std::uint64_t small_bytes_max = 16U << 20U;
  return {.with_content = input.is_by_content,
          .small_bytes_max = small_bytes_max,
          .with_files = input.is_listed && input.fingerprint.empty()};
}

std::string short_hash_of(const std::string& state, std::size_t digits) {
  return state.empty() ? no_fingerprint : sha256_hex(state).substr(0, digits);
}

/// The first half of a fingerprint leaves out sidecars and empty folders, which steps may create while the plan runs.
constexpr std::size_t own_digits = fingerprint_digits / 2;

std::vector<result<input_state>> read_each(const std::vector<external_input>& inputs, bool with_content,
                                           const std::stop_token& stop, std::chrono::seconds* asked_delay) {
  constexpr std::size_t threads_max = 16;
  std::optional<url_reader> urls;
  if (std::ranges::any_of(inputs, is_url, &external_input::location)) urls.emplace();
  const std::stop_callback on_stop{stop, [&urls] {
                                     if (urls) urls->abort();
                                   }};
  std::vector<result<input_state>> states(inputs.size(), input_state{});
  std::atomic<std::size_t> next = 0;
  const auto work = [&] {
    for (std::size_t i = next++; i < inputs.size() && !stop.stop_requested(); i = next++) {
      external_input input = inputs[i];
      input.is_by_content = input.is_by_content && with_content;
      const path_request request = with_content ? path_request_for(input) : path_request{};
      states[i] = urls && is_url(input.location) ? urls->read(input) : read_path_state(input.location, request, stop);
    }
  };
  std::vector<std::jthread> threads;
  while (threads.size() + 1 < std::min(inputs.size(), threads_max)) threads.emplace_back(work);
  work();
  threads.clear();
  if (urls && asked_delay != nullptr) *asked_delay = urls->asked_delay();
  return states;
}

}  // namespace

std::vector<result<input_state>> read_states(const std::vector<external_input>& inputs, const std::stop_token& stop) {
  return read_each(inputs, /*with_content=*/false, stop, nullptr);
}

std::vector<result<input_state>> read_whole_states(const std::vector<external_input>& inputs,
                                                   const std::stop_token& stop, std::chrono::seconds* asked_delay) {
  auto states = read_each(inputs, /*with_content=*/true, stop, asked_delay);
  sidecar_finder finder;
  for (std::size_t i = 0; i < inputs.size() && !stop.stop_requested(); ++i) {
    if (!states[i]) continue;
    const path_request request{inputs[i].is_by_content, hashed_sidecar_bytes_max};
    add_sidecar_states(finder.find(inputs[i].location), request, stop, *states[i]);
  }
  return states;
}

std::string fingerprint_of(const input_state& state) {
  const std::string& own = state.fingerprinted_text();
  const std::string rest = state.names + state.sidecars + state.executables;
  return own.empty() ? no_fingerprint : short_hash_of(own, own_digits) + short_hash_of(own + '+' + rest, own_digits);
}

std::string content_stamp_of(const input_state& state) {
  return short_hash_of(state.guarded + state.names + state.sidecar_metadata, stamp_digits);
}

std::string stamp_of(const external_input& input, const input_state& state) {
  if (!is_url(input.location) && !state.content.empty()) return content_stamp_of(state);
  const bool has_change_time = input.is_by_content && !state.guarded.empty();
  return short_hash_of(has_change_time ? state.guarded : state.metadata, stamp_digits);
}

std::string data_stamp_of(const std::string& data) {
  return data.empty() ? no_fingerprint : to_hex(std::string_view{data}.substr(0, stamp_digits / 2));
}

bool has_only_grown(const external_input& input, const input_state& state) {
  const auto is_stamped = [&input](const std::string& text) {
    return short_hash_of(text, stamp_digits) == input.stamp;
  };
  return std::ranges::any_of(state.before_additions, is_stamped) ||
         std::ranges::count(state.data_before_additions, input.data_stamp, data_stamp_of) != 0;
}

input_change find_change(const external_input& input, const input_state& state) {
  const std::string now = fingerprint_of(state);
  if (input.fingerprint.substr(0, own_digits) == now.substr(0, own_digits)) {
    // A hash cannot tell a changed sidecar from one that a step has created.
    return input.fingerprint != now ? input_change::possible : input_change::none;
  }
  if (now == no_fingerprint || input.fingerprint == no_fingerprint) return input_change::possible;
  if (has_only_grown(input, state)) return input_change::grown;
  // In a plan from before 2.0, even a small file has only its size and time, as its stamp.
  const bool has_old_stamp = !input.is_by_content && short_hash_of(state.metadata, stamp_digits) == input.stamp;
  if (!state.content.empty() && !has_old_stamp) return input_change::certain;
  const bool has_same_data = !state.data.empty() && data_stamp_of(state.data) == input.data_stamp;
  return has_old_stamp || has_same_data || stamp_of(input, state) == input.stamp ? input_change::possible
                                                                                 : input_change::certain;
}

}  // namespace hive::apps
