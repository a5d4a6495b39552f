#include "base/resources.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "base/text.hpp"

namespace hive {
namespace {

constexpr std::uint64_t resource_amount_max = 100'000'000'000'000ULL * whole_resource;
constexpr int resource_names_max = 16;
constexpr int resource_variants_max = 8;
constexpr int preferred_labels_max = 8;
constexpr std::size_t resource_name_bytes_max = 64;
constexpr std::size_t resource_text_bytes_max = 1'024;
constexpr std::size_t pool_text_bytes_max = 16 << 10;
constexpr std::size_t pool_items_max = 4'096;
constexpr std::size_t amount_decimals = 4;

struct amount_unit {
  std::string_view name;
  std::uint64_t factor;
};
constexpr std::array<amount_unit, 9> amount_units{{{"TiB", 1ULL << 40},
                                                   {"GiB", 1ULL << 30},
                                                   {"MiB", 1ULL << 20},
                                                   {"KiB", 1ULL << 10},
                                                   {"TB", 1'000'000'000'000},
                                                   {"GB", 1'000'000'000},
                                                   {"MB", 1'000'000},
                                                   {"kB", 1'000},
                                                   {"", 1}}};

error bad_resource(std::string message, std::string field = {}) {
  return {errc::invalid_argument, std::move(message), std::move(field)};
}

std::string_view without_blanks(std::string_view text) { return trim(text, " "); }

/// Gi and G are short for GiB. Nothing if `name` is no unit.
std::optional<std::uint64_t> factor_of_unit(std::string_view name) {
  for (const amount_unit& unit : amount_units) {
    const bool is_short = !name.empty() && unit.name.ends_with("iB") && unit.name.starts_with(name);
    if (unit.name == name || is_short) return unit.factor;
  }
  return std::nullopt;
}

/// Reads an amount of the resource `name`.
result<std::uint64_t> parse_amount_of(std::string_view name, std::string_view text) {
  auto amount = parse_amount(text);
  text = without_blanks(text);
  if (!amount || name != "memory" || !text.ends_with('m')) return amount;
  const std::string number{without_blanks(text.substr(0, text.size() - 1))};
  return bad_resource("the unit m means thousandths of a byte; for megabytes, write " + number + "Mi");
}

bool is_resource_word(std::string_view text, std::string_view signs) {
  return !text.empty() && text.size() <= resource_name_bytes_max && std::ranges::all_of(text, [signs](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') ||
           signs.find(one) != std::string_view::npos;
  });
}

result<void> check_resource_names(const label_pairs& pairs) {
  if (pairs.size() > resource_names_max)
    return bad_resource("has more than " + std::to_string(resource_names_max) + " resources");
  for (auto at = pairs.begin(); at != pairs.end(); ++at) {
    const v1::Label& pair = *at;
    if (!is_resource_word(pair.key(), "_-./"))
      return bad_resource("the name of a resource must have 1 to 64 letters, digits or _-./");
    if (std::any_of(pairs.begin(), at, [&](const v1::Label& earlier) { return earlier.key() == pair.key(); }))
      return bad_resource("names the resource '" + pair.key() + "' twice");
  }
  return {};
}

std::uint64_t capped_product(std::uint64_t amount, std::uint64_t factor) {
  return amount > resource_amount_max / factor ? resource_amount_max : amount * factor;
}

/// Takes the text up to the next `separator` off the front of `rest`, which is unset after the last part.
std::string_view take_part(std::optional<std::string_view>& rest, char separator) {
  const std::string_view text = rest.value_or("");
  const std::size_t end = text.find(separator);
  rest = end == std::string_view::npos ? std::nullopt : std::optional{text.substr(end + 1)};
  return without_blanks(text.substr(0, end));
}

/// Reads a product of one amount, "attempt" and powers such as "2 ^ attempt".
result<std::uint64_t> parse_product(std::string_view name, std::string_view text, std::uint32_t attempt) {
  constexpr std::uint32_t exponent_max = 64;
  std::optional<std::uint64_t> amount;
  std::uint64_t factor = 1;
  for (std::optional rest{text}; rest;) {
    std::optional<std::string_view> exponent = take_part(rest, '*');
    const std::string_view base = take_part(exponent, '^');
    const auto whole = parse_number<std::uint64_t>(base);
    if (exponent) {
      if (whole.value_or(0) == 0 || without_blanks(*exponent) != "attempt")
        return bad_resource("a power must look like 2 ^ attempt");
      for (std::uint32_t i = 0; i < std::min(attempt, exponent_max); ++i) factor = capped_product(factor, *whole);
    } else if (base == "attempt") {
      factor = capped_product(factor, attempt);
    } else if (amount) {
      return bad_resource("an amount can be multiplied only by attempt or by a power such as 2 ^ attempt");
    } else if (const auto parsed = parse_amount_of(name, base)) {
      amount = *parsed;
    } else {
      return parsed.failure();
    }
  }
  return capped_product(amount.value_or(whole_resource), factor);
}

result<std::uint64_t> parse_sum(std::string_view name, std::string_view text, std::uint32_t attempt) {
  std::uint64_t sum = 0;
  for (std::optional rest{text}; rest;) {
    const auto product = parse_product(name, take_part(rest, '+'), attempt);
    if (!product) return product.failure();
    sum = std::min(sum + *product, resource_amount_max);
  }
  return sum;
}

/// Reads "min(SUM, SUM)".
result<std::uint64_t> parse_capped_sum(std::string_view name, std::string_view text, std::uint32_t attempt) {
  constexpr std::string_view opening = "min(";
  if (!text.starts_with(opening) || !text.ends_with(')') || std::ranges::count(text, ',') != 1)
    return bad_resource("a request with a maximum must look like \"min(2GiB * attempt, 16GiB)\", in quotes");
  const auto sums = split(text.substr(opening.size(), text.size() - opening.size() - 1), ',');
  auto first = parse_sum(name, sums.front(), attempt);
  if (!first) return first;
  auto second = parse_sum(name, sums.back(), attempt);
  if (!second) return second;
  return std::min(*first, *second);
}

/// Reads "all", a sum of products, or the smaller of two sums. None of these shrinks from one attempt to the next.
result<resource_need> parse_need(const v1::Label& asked, std::uint32_t failures) {
  if (asked.value() == "all") return resource_need{asked.key(), 0, true};
  const bool is_capped = asked.value().find('(') != std::string::npos;
  const auto amount = is_capped ? parse_capped_sum(asked.key(), without_blanks(asked.value()), failures + 1)
                                : parse_sum(asked.key(), asked.value(), failures + 1);
  if (!amount) return amount.failure();
  return resource_need{asked.key(), *amount, false};
}

/// Calls `visit` with each amount of a variant and those of `resources` that it does not replace, sorted by name.
template <class Visitor>
void for_each_asked(const v1::TaskSpec& spec, int variant, const Visitor& visit) {
  const auto by_name = [](const v1::Label& left, const v1::Label& right) { return left.key() < right.key(); };
  if (spec.resource_variants().empty() && std::is_sorted(spec.resources().begin(), spec.resources().end(), by_name)) {
    for (const v1::Label& asked : spec.resources()) visit(asked);
    return;
  }
  std::map<std::string_view, const v1::Label*> merged;
  for (const v1::Label& asked : spec.resources()) merged[asked.key()] = &asked;
  if (!spec.resource_variants().empty()) {
    for (const v1::Label& asked : spec.resource_variants(variant).resources()) merged[asked.key()] = &asked;
  }
  for (const auto& one : merged) visit(*one.second);
}

int variant_count(const v1::TaskSpec& spec) {
  return asks_for_resources(spec) ? std::max(1, spec.resource_variants_size()) : 0;
}

/// Round amounts are classes of their own. All amounts between two of them share a class.
std::uint64_t smallest_of_class(std::uint64_t amount, std::uint32_t finer_bits) {
  if (finer_bits >= exact_class_bits) return amount;
  constexpr std::uint64_t fraction_step = whole_resource / 20;
  constexpr std::uint64_t kept_bits = 4;
  const auto bits = static_cast<std::uint64_t>(std::bit_width(amount / whole_resource));
  const std::uint64_t widest = bits <= 1           ? fraction_step
                               : bits <= kept_bits ? whole_resource / 4
                                                   : whole_resource << (bits - kept_bits);
  const std::uint64_t step = std::max<std::uint64_t>(1, widest >> finer_bits);
  return amount % step == 0 ? amount : amount - (amount % step) + 1;
}

/// Keeps the highest bit, and `finer_bits` more.
std::int64_t shortest_of_class(std::int64_t run_ms, std::uint32_t finer_bits) {
  const auto value = static_cast<std::uint64_t>(std::max<std::int64_t>(0, run_ms));
  const auto bits = static_cast<std::uint32_t>(std::bit_width(value));
  const std::uint32_t dropped = bits - std::min(bits, finer_bits + 1);
  return static_cast<std::int64_t>(value >> dropped << dropped);
}

result<void> check_asked(const label_pairs& pairs, bool allows_templates, const std::string& field) {
  if (const auto names = check_resource_names(pairs); !names) return bad_resource(names.failure().message, field);
  for (const v1::Label& asked : pairs) {
    if (asked.value().size() > resource_text_bytes_max)
      return bad_resource("is longer than 1024 bytes", field + "." + asked.key());
    if (allows_templates && asked.value().find("${{") != std::string::npos) continue;
    if (const auto need = parse_need(asked, 0); !need)
      return bad_resource(need.failure().message, field + "." + asked.key());
  }
  return {};
}

result<void> add_pool_items(std::string_view part, std::vector<std::string>& items) {
  const auto dash = part.find('-');
  const auto first = parse_number<std::uint64_t>(part.substr(0, dash));
  const auto last = dash == std::string_view::npos ? std::nullopt : parse_number<std::uint64_t>(part.substr(dash + 1));
  if (first && last) {
    if (*last < *first || *last - *first >= pool_items_max) return bad_resource("has a reversed or too long range");
    for (std::uint64_t i = 0; i <= *last - *first; ++i) items.push_back(std::to_string(*first + i));
  } else if (is_resource_word(part, "_-./:")) {
    items.emplace_back(part);
  } else {
    return bad_resource("an item must have 1 to 64 letters, digits or _-./:");
  }
  if (items.size() > pool_items_max) return bad_resource("has more than " + std::to_string(pool_items_max) + " items");
  return {};
}

result<resource_pool> parse_pool(std::string_view name, std::string_view text) {
  if (text.size() > pool_text_bytes_max) return bad_resource("is longer than 16 KiB");
  resource_pool pool;
  if (!text.starts_with('[') || !text.ends_with(']')) {
    const auto amount = parse_amount_of(name, text);
    if (!amount) return bad_resource(amount.failure().message + "; or a list such as [0-3]");
    pool.size = *amount;
    return pool;
  }
  for (text = text.substr(1, text.size() - 2); !text.empty();) {
    const std::size_t end = std::min(text.find(','), text.size());
    if (const auto added = add_pool_items(without_blanks(text.substr(0, end)), pool.items); !added)
      return added.failure();
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  if (std::set<std::string_view>(pool.items.begin(), pool.items.end()).size() != pool.items.size())
    return bad_resource("lists an item twice");
  pool.size = pool.items.size() * whole_resource;
  return pool;
}

}  // namespace

result<std::uint64_t> parse_amount(std::string_view text) {
  text = without_blanks(text);
  const std::string_view number = text.substr(0, text.find_first_not_of("0123456789."));
  const std::string_view unit = without_blanks(text.substr(number.size()));
  const bool is_thousandths = unit == "m";
  const auto factor = factor_of_unit(is_thousandths ? "" : unit);
  const std::size_t point = std::min(number.find('.'), number.size());
  std::string decimals{number.substr(std::min(point + 1, number.size()))};
  if (decimals.size() > amount_decimals) return bad_resource("has more than 4 decimals");
  decimals.resize(amount_decimals, '0');
  const auto whole = parse_number<std::uint64_t>(number.substr(0, point));
  const auto fraction = parse_number<std::uint64_t>(decimals);
  if (!whole || !fraction || !factor) return bad_resource("must be an amount such as 2, 0.5, 512MiB or 4GB");
  if (*whole > resource_amount_max / whole_resource ||
      (*whole * whole_resource) + *fraction > resource_amount_max / *factor)
    return bad_resource("is more than 100TB");
  const std::uint64_t amount = ((*whole * whole_resource) + *fraction) * *factor;
  if (!is_thousandths) return amount;
  constexpr std::uint64_t thousand = 1'000;
  if (amount % thousand != 0) return bad_resource("must be a multiple of 0.1m");
  return amount / thousand;
}

std::optional<std::uint64_t> smallest_term_without_unit(std::string_view request) {
  std::optional<std::uint64_t> smallest;
  if (request.find("${{") != std::string_view::npos) return smallest;
  for (const std::string_view term : split_words(request, "+*(),")) {
    if (term.find_first_not_of(" .0123456789") != std::string_view::npos) continue;
    const auto amount = parse_amount(term);
    if (amount && *amount != 0) smallest = std::min(*amount, smallest.value_or(*amount));
  }
  return smallest;
}

std::string amount_text(std::uint64_t amount) {
  std::string text = std::to_string(amount / whole_resource);
  if (amount % whole_resource == 0) return text;
  text += "." + std::to_string(whole_resource + (amount % whole_resource)).substr(1);
  return text.substr(0, text.find_last_not_of('0') + 1);
}

std::string describe_amount(std::string_view name, std::uint64_t amount) {
  constexpr std::uint64_t hundredth = whole_resource / 100;
  for (const amount_unit& unit : amount_units) {
    if (name == "memory" && unit.name.ends_with("iB") && amount / unit.factor >= whole_resource)
      return amount_text(amount / unit.factor / hundredth * hundredth) + std::string{unit.name};
  }
  return amount_text(amount);
}

result<std::vector<resource_request>> parse_requests(const v1::TaskSpec& spec, std::uint32_t failures) {
  std::vector<resource_request> variants(static_cast<std::size_t>(variant_count(spec)));
  std::optional<error> failure;
  for (std::size_t i = 0; i < variants.size(); ++i) {
    for_each_asked(spec, static_cast<int>(i), [&](const v1::Label& asked) {
      auto need = parse_need(asked, failures);
      if (!need) {
        failure = bad_resource(need.failure().message, "resources." + asked.key());
      } else if (need->is_all || need->amount != 0) {
        variants[i].push_back(*std::move(need));
      }
    });
  }
  if (failure) return *failure;
  return variants;
}

result<void> check_resources(const v1::TaskSpec& spec, bool allows_templates) {
  if (!has_worker_needs(spec)) return {};
  if (auto checked = check_asked(spec.resources(), allows_templates, "resources"); !checked) return checked;
  if (spec.resource_variants_size() > resource_variants_max)
    return bad_resource("has more than " + std::to_string(resource_variants_max) + " variants", "resource_variants");
  for (int i = 0; i < spec.resource_variants_size(); ++i) {
    const std::string field = "resource_variants[" + std::to_string(i) + "].resources";
    if (auto checked = check_asked(spec.resource_variants(i).resources(), allows_templates, field); !checked)
      return checked;
  }
  if (spec.prefer_size() > preferred_labels_max)
    return bad_resource("has more than " + std::to_string(preferred_labels_max) + " labels", "prefer");
  return {};
}

std::string describe_requests(const std::vector<resource_request>& variants) {
  std::string text;
  for (const resource_request& request : variants) {
    if (&request != &variants.front()) text += " or ";
    for (const resource_need& need : request) {
      if (&need != &request.front()) text += ", ";
      text += need.name + "=" + (need.is_all ? "all" : describe_amount(need.name, need.amount));
    }
  }
  return text;
}

v1::WorkerNeeds needs_of(const v1::TaskSpec& spec) {
  v1::WorkerNeeds needs = finer_needs_of(spec, 0, 0);
  if (!asks_for_resources(spec)) needs.clear_run_ms_min();
  return needs;
}

v1::WorkerNeeds finer_needs_of(const v1::TaskSpec& spec, std::uint32_t failures, std::uint32_t finer_bits) {
  v1::WorkerNeeds needs;
  for (int i = 0; i < variant_count(spec); ++i) {
    v1::ResourceVariant& variant = *needs.add_variants();
    for_each_asked(spec, i, [&](const v1::Label& asked) {
      const auto need = parse_need(asked, failures);
      v1::Label& rounded = *variant.add_resources();
      rounded.set_key(asked.key());
      const bool is_amount = need && !need->is_all;
      rounded.set_value(is_amount ? amount_text(smallest_of_class(need->amount, finer_bits)) : asked.value());
    });
  }
  *needs.mutable_prefer() = spec.prefer();
  needs.set_worker_id(spec.required_worker_id());
  needs.set_preferred_worker_id(spec.preferred_worker_id());
  needs.set_run_ms_min(shortest_of_class(spec.timeouts().run_ms(), finer_bits));
  return needs;
}

bool is_within(const v1::WorkerNeeds& wide, const v1::WorkerNeeds& narrow) {
  const auto is_same = [](const v1::Label& left, const v1::Label& right) {
    return left.key() == right.key() && left.value() == right.value();
  };
  const auto is_at_most = [&](const v1::Label& left, const v1::Label& right) {
    if (is_same(left, right)) return true;
    const auto lower = parse_amount(left.value());
    const auto upper = parse_amount(right.value());
    return left.key() == right.key() && lower && upper && *lower <= *upper;
  };
  const auto is_variant_at_most = [&](const v1::ResourceVariant& left, const v1::ResourceVariant& right) {
    return std::equal(left.resources().begin(), left.resources().end(), right.resources().begin(),
                      right.resources().end(), is_at_most);
  };
  return wide.worker_id() == narrow.worker_id() && wide.preferred_worker_id() == narrow.preferred_worker_id() &&
         wide.run_ms_min() <= narrow.run_ms_min() &&
         std::equal(wide.prefer().begin(), wide.prefer().end(), narrow.prefer().begin(), narrow.prefer().end(),
                    is_same) &&
         std::equal(wide.variants().begin(), wide.variants().end(), narrow.variants().begin(), narrow.variants().end(),
                    is_variant_at_most);
}

std::vector<resource_request> parse_requests(const v1::WorkerNeeds& needs) {
  if (needs.variants().empty()) return {};
  v1::TaskSpec spec;
  *spec.mutable_resource_variants() = needs.variants();
  auto variants = parse_requests(spec);
  return variants ? *std::move(variants) : std::vector<resource_request>{};
}

result<resource_pools> parse_pools(const label_pairs& offered) {
  if (const auto names = check_resource_names(offered); !names) return names.failure();
  resource_pools pools;
  for (const v1::Label& one : offered) {
    auto pool = parse_pool(one.key(), one.value());
    if (!pool) return bad_resource(pool.failure().message, one.key());
    if (pool->size != 0) pools.emplace(one.key(), *std::move(pool));
  }
  return pools;
}

}  // namespace hive
