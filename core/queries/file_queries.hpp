#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/files.pb.h"
#include "hive/v1/plan.pb.h"
#include "hive/v1/task.pb.h"

namespace hive::core {

error no_such_tree(const std::string& tree);
/// not_found if there is no such tree. Leaves out a `made_by` that lies outside the caller's scope.
result<v1::GetTreeResponse> get_tree(const table_reader& tables, const std::string& tree, bool accepts_parts = false,
                                     const v1::Caller& caller = {});
/// A piece of a tree. not_found if the tree lacks the piece.
result<v1::PieceRecord> find_piece(const table_reader& tables, const std::string& tree, const std::string& hash);
/// A piece that is stored or that a tree uses; nothing for one that has only been announced.
std::optional<v1::PieceRecord> read_needed_piece(const table_reader& tables, const std::string& hash);
/// The hashes of the first pieces behind `after`, in order.
std::vector<std::string> list_pieces(const table_reader& tables, const std::string& after, std::size_t count_max);
/// Validates an announcement of up to `count_max` pieces. Returns the bytes of those that have no row yet.
result<std::uint64_t> check_wanted(const table_reader& tables, const v1::WantPiecesRequest& wanted, int count_max);
/// data_loss that names the file with this piece, and the step that made it, if that is in the caller's scope.
/// If a worker reads it for a `task`, the error names the maker only if both are in one plan.
error lost_piece(const table_reader& tables, const std::string& tree, const std::string& hash, const v1::Caller& caller,
                 std::uint64_t task = 0);
/// Whether the plan, one of its steps or one of their results names the tree, which need not be stored.
bool is_known_to_plan(const table_reader& tables, std::uint64_t plan, const v1::PlanSpec& spec,
                      const std::string& tree);
/// Whether the task, its array, its plan or the result of a step of that names the tree, which need not be stored.
bool is_named_by_task(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status,
                      const std::string& tree);
/// permission_denied unless the attempt is under way and the task, its array, its plan or a step of that holds the
/// tree.
result<void> check_task_may_read(const table_reader& tables, std::uint64_t task, std::uint32_t attempt,
                                 const std::string& tree);

/// Appends the files that have this piece, until `to` has 1,000.
void add_files_with_piece(const table_reader& tables, const std::string& hash, v1::CheckFilesResponse& to);
/// The first objects that are marked for removal.
std::vector<v1::ChangeFiles::Object> list_trash(const table_reader& tables, std::size_t count_max);

result<v1::ListCacheResponse> list_cache(const table_reader& tables, const v1::ListCacheRequest& request);

}  // namespace hive::core
