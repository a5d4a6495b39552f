#include "apps/hivectl/output/resource_text.hpp"

#include <algorithm>

#include "apps/hivectl/output/output.hpp"
#include "apps/hivectl/output/progress.hpp"
#include "base/duration.hpp"
#include "base/resources.hpp"

namespace hive::hivectl {
namespace {

std::uint64_t amount_or_zero(const std::string& text) {
  const auto amount = parse_amount(text);
  return amount ? *amount : 0;
}

}  // namespace

std::string request_text(const v1::TaskSpec& spec) {
  std::string variants;
  for (const v1::ResourceVariant& one : spec.resource_variants())
    variants += (variants.empty() ? "" : " or ") + labels_text(one.resources());
  return labels_text(spec.resources()) + (spec.resources().empty() || variants.empty() ? "" : "; ") + variants;
}

std::string grant_text(const v1::TaskStatus& status) {
  std::string text;
  for (const v1::ResourceShare& share : status.grant().shares()) {
    text +=
        (text.empty() ? "" : ", ") + share.name() + "=" + describe_amount(share.name(), amount_or_zero(share.amount()));
    for (int i = 0; i < share.items_size(); ++i) text += (i == 0 ? " [" : ",") + share.items(i);
    if (!share.items().empty()) text += "]";
  }
  return text;
}

std::string usage_text(const v1::TaskStatus& status) {
  constexpr int earlier_attempts_max = 3;
  const auto describe = [](const v1::ResourceUsage& usage) {
    return byte_count(usage.peak_memory_bytes()) + " peak memory, " + format_duration_ms(usage.cpu_ms()) + " CPU time";
  };
  std::string text = status.has_usage() ? describe(status.usage()) : "";
  int shown = 0;
  for (auto past = status.past_attempts().rbegin(); past != status.past_attempts().rend(); ++past) {
    if (!past->has_usage() || (status.has_usage() && past->attempt() == status.attempt())) continue;
    if (++shown > earlier_attempts_max) break;
    text +=
        (text.empty() ? "attempt " : "; attempt ") + std::to_string(past->attempt()) + ": " + describe(past->usage());
  }
  return text;
}

std::string load_text(const v1::ResourceLoad& load, std::size_t bar_width) {
  const std::uint64_t used = amount_or_zero(load.used());
  const std::uint64_t total = amount_or_zero(load.total());
  return progress_bar(static_cast<double>(used) / static_cast<double>(std::max<std::uint64_t>(1, total)), bar_width) +
         " " + describe_amount(load.name(), used) + " of " + describe_amount(load.name(), total);
}

}  // namespace hive::hivectl
