#pragma once

#include <optional>
#include <vector>

#include "core/machine/machine_state.hpp"

/// Internal to core: signatures with limits in line for room (core/records/signature_line.hpp).
namespace hive::core {

/// Its first ready task is another one, or there is none.
void set_first(machine_state& state, signature_table::entry& one, const std::optional<ready_place>& first);
/// It has more ready tasks, or fewer.
void count_in_line(machine_state& state, signature_table::entry& one, std::uint64_t delta);
/// What its key of fairness has used is more, or less, than it was.
void stand_anew(machine_state& state, signature_table::entry& one);

/// The key has more room, or less.
void open_lines(machine_state& state, limited_key& key);

/// The next signature beside this one whose tasks limits let start: of those with keys of fairness, or of the others.
/// Not one of `left_out`. Those that turn out to wait for another key go there.
std::optional<turn> find_next_turn(machine_state& state, std::uint32_t worker_signature, bool is_fair,
                                   const std::vector<std::uint32_t>& left_out);

}  // namespace hive::core
