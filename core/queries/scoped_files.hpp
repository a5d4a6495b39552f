#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <google/protobuf/message.h>

#include "base/result.hpp"
#include "core/listing/scope_view.hpp"
#include "core/plan_validation/item_lists.hpp"
#include "core/records/file_mentions.hpp"

namespace hive::core {

/// Which files a caller with a scope may read, and so name. Use it only while the tables do not change.
class scoped_files {
 public:
  /// Both must outlive this.
  scoped_files(const table_reader& tables, const v1::Caller& caller)
      : tables_(tables), caller_(caller), view_(tables, caller.scope()) {}

  /// A tree that the caller has uploaded, or that something in its scope holds.
  bool has_tree(const std::string& tree);

 private:
  bool is_in_scope(std::string_view owner);

  const table_reader& tables_;
  const v1::Caller& caller_;
  scope_view view_;
  // Part of the rules. A popular file has very many holders, and all trees of one request share this bound.
  std::uint32_t holders_left_ = 20'000;
};

/// The trees that the message names anywhere, as {"$file": HASH} or in a v1::FileRef.
tree_set files_named_in(const google::protobuf::Message& message);

/// The same whether the tree exists or not.
error file_outside_scope(const std::string& tree, std::string field);

/// permission_denied unless the caller has uploaded the tree, or may read it.
std::optional<error> check_tree_in_scope(const table_reader& tables, const v1::Caller& caller, const std::string& tree);

/// Refuses an array whose matrix or item names would put a reference together. Its templates have been filled in.
std::optional<error> check_made_items(const v1::FanOut& filled, const item_values& items);

/// An expression can put any reference together. If the plan has a scope, this refuses those that it was not given.
std::optional<error> check_computed_files(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec,
                                          const tree_set& trees, const char* field);

}  // namespace hive::core
