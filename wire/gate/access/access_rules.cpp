#include "wire/gate/access/access_rules.hpp"

namespace hive::gate {

void access_rules::allow(std::uint64_t actor_id, std::string_view message_type, role_set who) {
  auto& allowed = rules_[actor_id][std::string(message_type)];
  allowed = allowed | who;
}

void access_rules::allow_large(std::string_view message_type, std::uint32_t bytes_max) {
  large_types_[std::string(message_type)] = bytes_max;
}

std::uint32_t access_rules::large_bytes_max(std::string_view message_type) const {
  const auto found = large_types_.find(message_type);
  return found == large_types_.end() ? 0 : found->second;
}

access_rules::verdict access_rules::check(std::uint64_t actor_id, std::string_view message_type, role_set who) const {
  const auto actor = rules_.find(actor_id);
  if (actor == rules_.end()) return verdict::unknown_receiver;
  const auto message = actor->second.find(message_type);
  if (message == actor->second.end()) return verdict::unknown_message;
  return message->second.has_any_of(who) ? verdict::allowed : verdict::wrong_role;
}

}  // namespace hive::gate
