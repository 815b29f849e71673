/* tree.c - see tree.h. */
#include "broker/services/registry/tree.h"

#include "common/check.h"

static int height_of(const struct tree_node *node)
{
    return node ? node->height : 0;
}

static int higher_side(const struct tree_node *node)
{
    return height_of(node->child[1]) > height_of(node->child[0]);
}

static void measure(struct tree_node *node)
{
    node->height = height_of(node->child[higher_side(node)]) + 1;
}

/* The child on `side` takes the place of its parent. */
static void rotate(struct tree_node **place, int side)
{
    struct tree_node *parent = *place, *child = parent->child[side];
    verify(child != NULL);
    parent->child[side] = child->child[!side];
    child->child[!side] = parent;
    measure(parent);
    measure(child);
    *place = child;
}

static void balance(struct tree_node **place)
{
    struct tree_node *node = *place;
    int side = higher_side(node);
    struct tree_node *child = node->child[side];
    if (!child || child->height - height_of(node->child[!side]) < 2) {
        measure(node);
        return;
    }

    if (height_of(child->child[!side]) > height_of(child->child[side]))
        rotate(&node->child[side], !side);
    rotate(place, side);
}

void tree_insert(struct tree_node **root, struct tree_node *node, const void *key, tree_compare *compare)
{
    if (!*root) {
        *node = (struct tree_node){.height = 1};
        *root = node;
        return;
    }

    int order = compare(key, *root);
    verify(order != 0);
    struct tree_node **below = &(*root)->child[order > 0];
    int height = height_of(*below);
    tree_insert(below, node, key, compare);
    if (height_of(*below) != height)
        balance(root);
}

static struct tree_node *take_first(struct tree_node **place)
{
    struct tree_node *node = *place;
    if (!node->child[0]) {
        *place = node->child[1];
        return node;
    }

    struct tree_node *first = take_first(&node->child[0]);
    balance(place);
    return first;
}

void tree_remove(struct tree_node **root, const void *key, tree_compare *compare)
{
    struct tree_node *node = *root;
    verify(node != NULL);

    int order = compare(key, node);
    if (order) {
        tree_remove(&node->child[order > 0], key, compare);
    } else if (node->child[1]) {
        struct tree_node *next = take_first(&node->child[1]);
        *next = *node;
        *root = next;
    } else {
        *root = node->child[0];
        return;
    }
    balance(root);
}

struct tree_node *tree_find(struct tree_node *root, const void *key, tree_compare *compare)
{
    while (root) {
        int order = compare(key, root);
        if (!order)
            break;
        root = root->child[order > 0];
    }
    return root;
}

struct tree_node *tree_after(struct tree_node *root, const void *key, tree_compare *compare)
{
    struct tree_node *found = NULL;
    while (root) {
        bool is_after = compare(key, root) < 0;
        found = is_after ? root : found;
        root = root->child[!is_after];
    }
    return found;
}

struct tree_node *tree_before(struct tree_node *root, const void *key, tree_compare *compare)
{
    struct tree_node *found = NULL;
    while (root) {
        bool is_before = compare(key, root) > 0;
        found = is_before ? root : found;
        root = root->child[is_before];
    }
    return found;
}

size_t tree_check(const struct tree_node *root)
{
    if (!root)
        return 0;

    int side = higher_side(root);
    verify(root->height == height_of(root->child[side]) + 1);
    verify(root->height <= height_of(root->child[!side]) + 2);
    return tree_check(root->child[0]) + 1 + tree_check(root->child[1]);
}
