#include "core/tasks/idempotency.hpp"

#include <utility>

#include "base/wording.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::size_t hash_at = 8;  // behind the id

}  // namespace

std::optional<key_holder> find_key_holder(const context& on, std::string_view row, std::uint64_t content_hash) {
  const auto stored = on.tables.get(table::idempotency, row);
  if (!stored) return std::nullopt;
  const std::uint64_t known = read_u64(*stored, hash_at);
  return key_holder{read_u64(*stored, 0), known == 0 || content_hash == 0 || known == content_hash};
}

void put_key_holder(context& on, std::string_view row, std::uint64_t id, std::uint64_t content_hash) {
  key value;
  value.u64(id);
  if (content_hash != 0) value.u64(content_hash);
  on.tables.put(table::idempotency, row, value);
}

error key_is_taken(std::string_view name, const std::string& what, std::uint64_t holder, std::string field) {
  return {errc::already_exists,
          "the key " + in_quotes(name) + " belongs to " + what + " " + hive::to_string(task_id{holder}) +
              reworded(", which was created with different content", ", which was created with other content"),
          std::move(field)};
}

}  // namespace hive::core
