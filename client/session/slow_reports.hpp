#pragma once

#include <chrono>
#include <cstddef>

#include "hive/v1/api.pb.h"

// A link below the slowest supported rate breaks whenever it carries a large report. The worker then gives that report
// up, instead of sending it for ever.
namespace hive {

/// How often a report is sent in a message that is too slow.
constexpr int slow_tries_max = 2;

/// Whether a slow link explains the loss of a connection that had been busy with a message of `bytes` for `elapsed`.
/// `losses` is how many connections have been lost with its first report, including this one.
bool is_too_slow_for_link(std::size_t bytes, std::chrono::steady_clock::duration elapsed, int losses);

/// The refusal, with advice, that stands in for the node's answer to a report that is given up.
v1::TaskResultItem too_slow_refusal(const v1::TaskReport& report);

}  // namespace hive
